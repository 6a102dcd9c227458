//! The registry is shared by all tests, so each has values of its own.

use std::io::Write;

use super::*;

/// Returns made-up characters, so that this file has no key for a scanner to report.
fn made_up(length: usize) -> String {
    "aB3dE6gH9jK2mN5pQ8sT1vW4yZ7".chars().cycle().take(length).collect()
}

#[test]
fn a_secret_is_masked_when_it_is_escaped_or_truncated() {
    register_variable("API_KEY", "k3y\"-0123456789é");
    assert_eq!(mask("k3y\"-0123456789é, k3y\"-0123..."), "***, ***...");
    assert_eq!(mask("k3y%22-0123456789%C3%A9 k3y&quot;-0123456789é"), "*** ***");
    assert_eq!(mask_json(r#"{"a": "\nk3y\"-0123456789\u00e9"}"#), r#"{"a": "\n***"}"#);
}

#[test]
fn a_weak_password_does_not_damage_names_tags_or_numbers() {
    register_command("serve --password invoke --requirepass 918273");
    let json = r#"{"type":"invoke","t":918273,"pw":"invoke","text":"invoke-7 a:918273@b"}"#;
    let masked = r#"{"type":"invoke","t":918273,"pw":"***","text":"invoke-7 a:***@b"}"#;
    assert_eq!(mask_json(json), masked);
}

#[test]
fn the_longest_of_several_values_with_one_start_is_masked() {
    let mut masker = Masker::numbered();
    for value in ["Common", "Common-1-long", "Common-2"] {
        masker.add(value);
    }
    assert_eq!(masker.text("Common-1-long Common-1x Common-27"), "***1 ***2-1x ***3*7");
}

#[test]
fn keys_are_masked_by_their_shape() {
    let body = made_up(40);
    let jwt = format!("eyJ{body}.eyJ{body}.{body}");
    for key in [format!("ghp_{body}"), format!("sk-{body}"), format!("123456:AA{body}"), jwt] {
        assert_eq!(mask(&format!("got {key}.")), "got ***.");
        assert_eq!(mask_json(&format!(r#"{{"{key}":"a\n{key}"}}"#)), r#"{"***":"a\n***"}"#);
    }
    assert_eq!(mask(&format!("ghp_{}…(90)…{}", made_up(9), made_up(9))), "***…(90)…***");
}

#[test]
fn values_are_masked_by_their_names() {
    let token = made_up(18);
    for (text, masked) in [
        ("user=app password=marlin db=shop", "user=app password=*** db=shop"),
        ("{'api_key': 'marlin'}", "{'api_key': '***'}"),
        (r#"{\"clientSecret\":\"marlin\"}"#, r#"{\"clientSecret\":\"***\"}"#),
        ("redis://:marlin@cache/0", "redis://:***@cache/0"),
        ("Authorization: Basic YXBwOm1hcmxpbg==", "Authorization: Basic ***"),
        (&format!("GET /?token={token}&page=2"), "GET /?token=***&page=2"),
        (&format!("https://{token}@errors.test/4"), "https://***@errors.test/4"),
    ] {
        assert_eq!(mask(text), masked);
    }
}

#[test]
fn keys_are_masked_in_prose_queries_and_headers() {
    for key in [made_up(24), "0a1b".repeat(10)] {
        for text in [
            "Authorization: Token @",
            "authorization: ApiKey @",
            "Using API key @ now",
            "Incorrect API key provided: @.",
            "the password is @",
            "<apiKey>@</apiKey>",
            "GET /v1?key=@&q=1",
            "GET /?q=1&appid=@",
            "/file?X-Amz-Signature=@",
            "API_KEY_STAGING=@",
        ] {
            assert_eq!(mask(&text.replace('@', &key)), text.replace('@', MASK));
        }
        for text in ["read key @", "cache key: @", "fencing token @", "signal @", "{\"key\":\"@\"}"]
        {
            let text = text.replace('@', &key);
            assert_eq!(mask(&text), text);
        }
    }
}

#[test]
fn keys_are_found_in_arguments_and_in_parts_of_variables() {
    let key = |number: usize| {
        format!("{number}{}", made_up(17 + number).chars().rev().collect::<String>())
    };
    register_command(&format!(
        "curl -u admin:{} && mysql -p{} && cli -a {}",
        key(1),
        key(2),
        key(3)
    ));
    register_variable("WEBHOOK_URL", &format!("https://hooks.test/in/{}", key(4)));
    register_variable("SERVICE_CREDS", &key(5));

    assert_eq!(mask(&format!("admin:{}", key(1))), MASK);
    (2..=5).for_each(|number| assert_eq!(mask(&key(number)), MASK, "{number}"));
}

#[test]
fn ordinary_text_and_code_are_kept() {
    for text in [
        "task-0123456789abcdef0123456789 on disk-full",
        r#"{"key":"3f2b8c1e-9d4a-4b6f-8e2a-7c5d1f0b9a3e","token":17}"#,
        r#"{"lock_token":"n1-0000000000000017"}"#,
        r#"{"password": "This field is required."}"#,
        "connect(password=given, api_key=settings.API_KEY)",
        "token = self.next_token; secret = base64.b64decode(text)",
        "input(\"password: \") + other(\"text\")",
        "--password requires a value; Basic authentication failed",
        "postgres://app:${PASSWORD}@db and ssh://git@host/repo",
        "password=*** and password=***[$DB_PASSWORD]",
    ] {
        assert_eq!(mask(text), text);
    }
}

#[test]
fn constants_are_masked_in_source() {
    let key = format!("madeup_{}", made_up(12).to_lowercase());
    for line in [
        "PAYMENT_KEY = \"@\"",
        "password: str = b'@'",
        "DB_PASSWORD = os.environ.get(\"DB_PASSWORD\", \"@\")",
        "const url = process.env.API_TOKEN ?? \"@\";",
        "SECRET_KEY = (\n    \"@\"\n)",
        "config[\"apiKey\"] = `@`",
        "args = { password = [\"@\", \"@\"] }",
        "var secret = []byte(\"@\")",
    ] {
        assert_eq!(Masker::new().source(&line.replace('@', &key)), line.replace('@', MASK));
    }
    for line in ["name = \"session:\" + id + \"suffix\"", "fields = [\"password\", \"email\"]"] {
        assert_eq!(Masker::new().source(line), line);
    }
}

#[test]
fn a_private_key_is_masked_even_if_a_log_splits_it() {
    let marker = |word| format!("-----{word} RSA PRIVATE {}-----", "KEY");
    let lines = [marker("BEGIN"), made_up(64), format!("{}==", made_up(6)), marker("END")];
    let masked = [marker("BEGIN"), MASK.to_owned(), MASK.to_owned(), marker("END")];
    assert_eq!(mask(&lines.join("\n")), masked.join("\n"));

    let log = |lines: &[String]| lines.iter().map(|line| format!("[\"{line}\"]\n")).collect();
    let (log, masked): (String, String) = (log(&lines), log(&masked));
    let mut file = Vec::new();
    let mut writer = MaskedLines::new(&mut file, Masker::new());
    log.as_bytes().chunks(7).for_each(|chunk| writer.write_all(chunk).unwrap());
    assert_eq!(String::from_utf8(file).unwrap(), masked);
}

#[test]
fn a_reference_is_resolved_by_its_name_or_its_hash() {
    let key = format!("glpat-{}", made_up(21));
    register_variable("SHOP_URL", "pg://shop:Tr0ub4dor@db");
    register_command(&key);
    let command = format!("test --db pg://shop:Tr0ub4dor@db {key}");
    let withheld = withhold(&command);
    assert!(
        withheld.starts_with("test --db pg://shop:***[$SHOP_URL_SECRET]@db ***[$SQUALL_SECRET_")
    );

    let mut missing = MissingSecrets::default();
    assert_eq!(restore(&withheld, &mut missing), command);
    assert_eq!(missing, MissingSecrets::default());

    let json = r#"["--pin","***[$NOWHERE_TO_BE_FOUND]"]"#;
    assert_eq!(restore_in_json(json, &mut missing), json);
    assert!(missing.to_string().ends_with("NOWHERE_TO_BE_FOUND (the value after `--pin`)"));
}

#[test]
fn any_text_is_masked_without_a_panic_and_stays_json() {
    let parts = [
        "password",
        "token",
        "--",
        "=",
        ": ",
        "\"",
        "'",
        "\\",
        "é",
        "…",
        "(9)…",
        "://",
        "@",
        "\n",
        " ",
        "ghp_",
        ".eyJ",
        "SK",
        "Bearer ",
        "-----BEGIN PRIVATE KEY",
        "aB3dE6gH9jK2",
        "$",
        "b",
    ];
    let mut state = 1_usize;
    let mut draw = || {
        state = (state * 1_103 + 12_345) % 1_000_003;
        parts[state % parts.len()]
    };
    for _ in 0..3_000 {
        let text: String = (0..12).map(|_| draw()).collect();
        assert_eq!(Masker::new().source(&text).matches('\n').count(), text.matches('\n').count());

        let json = serde_json::json!({ &text: [&text] }).to_string();
        serde_json::from_str::<serde_json::Value>(&mask_json(&json)).expect(&json);
    }
}

#[test]
fn the_terminal_shows_the_key_of_its_own_page_and_no_other() {
    let [own, other] = ["9f3a71c4e08b52d6", "4be17d09a6c3f285"].map(|half| half.repeat(2));
    mask_terminal();
    show_page_key(&own);

    let line = format!("http://localhost/?key={own} shows GET /v1?key={other}");
    assert_eq!(mask_for_terminal(&line), line.replace(&other, "***"));
    assert!(!mask(&line).contains(&own));
}
