//! A generated web of four hosts, with the obstacles that real sites have.
//!
//! The word pages form a binary tree, with further links back to inner pages. Each leaf has only
//! one inbound link, so a crawler that mishandles one style of link misses a page.

use std::collections::{BTreeMap, BTreeSet};

use squall_node::Random;

use crate::search::dictionary::random_stem;

/// The number of word pages that the checker assumes.
pub const PAGES: usize = 160;
/// The URL at which a crawl starts.
pub const START: &str = "http://alpha.test/";
/// The path of each host's rules.
pub(crate) const ROBOTS: &str = "/robots.txt";

/// Each host, and the `Crawl-delay` in its `robots.txt` in milliseconds, if it has that file.
const HOSTS: [(&str, Option<u64>); 4] = [
    ("alpha.test", Some(50)),
    ("beta.test", Some(150)),
    ("gamma.test", None),
    ("delta.test", Some(80)),
];
const DEFAULT_DELAY_MS: u64 = 100;
/// A crawl that makes this many times the necessary requests counts as endless.
const REQUESTS_FACTOR_MAX: usize = 5;
const HTML: &str = "text/html; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// The response for a URL.
#[derive(Clone, Debug)]
pub struct Resource {
    /// The HTTP status.
    pub status: u16,
    /// The value of `Content-Type`.
    pub media_type: &'static str,
    /// The value of `Location`, for a redirect.
    pub location: Option<String>,
    /// The body.
    pub body: String,
    /// The number of requests that get status 503 first.
    pub failures: usize,
}

impl Resource {
    fn new(status: u16, media_type: &'static str, body: String) -> Self {
        Self { status, media_type, location: None, body, failures: 0 }
    }

    fn html(content: &str) -> Self {
        Self::new(200, HTML, format!("<!DOCTYPE html>\n<title>Thesaurus</title>\n{content}\n"))
    }

    fn redirect(status: u16, location: &str) -> Self {
        Self { location: Some(location.to_owned()), ..Self::new(status, TEXT, String::new()) }
    }
}

/// A page that a crawler must find.
#[derive(Clone, Debug)]
pub struct WordPage {
    /// The word that the page defines.
    pub word: String,
    /// The items of its list of synonyms.
    pub synonyms: BTreeSet<String>,
    host: &'static str,
    path: String,
}

impl WordPage {
    /// Returns the normalized URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}{}", self.host, self.path)
    }
}

/// A web that depends only on its size.
#[derive(Clone, Debug)]
pub struct Web {
    resources: BTreeMap<String, Resource>,
    /// The word pages, in breadth-first order.
    pub pages: Vec<WordPage>,
}

impl Web {
    /// Generates a web with this many word pages, but at least one.
    #[must_use]
    pub fn generate(size: usize) -> Self {
        let mut random = Random::new(34);
        let (mut pages, mut words) = (Vec::new(), BTreeSet::new());
        while pages.len() < size.max(1) {
            let (word, host) =
                (random_stem(&mut random), random.pick(&HOSTS).unwrap_or(&HOSTS[0]).0);
            let directory = match pages.len() % 16 {
                5 => "private/open",
                // Only this host's pages may be fetched from here.
                9 | 10 if host == "gamma.test" => "private",
                _ => "words",
            };
            if words.insert(word.clone()) {
                let path = format!("/{directory}/{word}");
                pages.push(WordPage { word, synonyms: BTreeSet::new(), host, path });
            }
        }
        let mut web = Self { resources: BTreeMap::new(), pages };
        (0..web.pages.len()).for_each(|number| web.add_word_page(number, &mut random));
        web.add_crawler_traps();
        web
    }

    /// Returns the response for a normalized URL.
    #[must_use]
    pub fn get(&self, url: &str) -> Resource {
        let year =
            split_url(url).1.strip_prefix("/calendar/").and_then(|it| it.parse::<u32>().ok());
        match (self.resources.get(url), year) {
            (Some(resource), _) => resource.clone(),
            (None, Some(year)) => {
                Resource::html(&format!("<a href=\"{}\">Next year</a>", year.wrapping_add(1)))
            }
            (None, None) => Resource::new(404, TEXT, "Not found\n".to_owned()),
        }
    }

    /// Returns the number of requests from which a crawl counts as endless.
    #[must_use]
    pub fn requests_max(&self) -> usize {
        REQUESTS_FACTOR_MAX * self.resources.len()
    }

    fn add(&mut self, url: &str, resource: Resource) {
        self.resources.insert(url.to_owned(), resource);
    }

    fn add_word_page(&mut self, number: usize, random: &mut Random) {
        let size = self.pages.len();
        let inner = usize::try_from(random.below((size as u64 / 2).max(1))).unwrap_or(0);
        let linked = BTreeSet::from([2 * number + 1, 2 * number + 2, inner]);
        let mut items = String::new();
        for target in linked.into_iter().filter(|target| *target < size && *target != number) {
            let (href, word) = (self.href(number, target), self.pages[target].word.clone());
            items.push_str(&format!("  <li> <a href=\"{href}\">{word}</a>\n  </li>\n"));
            self.pages[number].synonyms.insert(word);
        }
        if number % 10 == 3 {
            let [first, second] = [random_stem(random), random_stem(random)];
            items.push_str(&format!("  <li>{first} &amp; {second}</li>\n"));
            self.pages[number].synonyms.insert(format!("{first} & {second}"));
        }
        let page = &self.pages[number];
        let resource = Resource::html(&format!(
            "<ul class=\"menu\"><li><a href=\"/\">Home</a></li></ul>\n<h1 class=\"word\">{}</h1>\n\
             <ul class=\"synonyms\">\n{items}</ul>\n<a href=\"#top\">Top</a>",
            page.word
        ));
        let failures = usize::from(number % 20 == 7) + 2 * usize::from(number % 40 == 13);
        self.add(&page.url(), Resource { failures, ..resource });
    }

    /// Returns a link between two word pages, and adds the redirects that it needs.
    fn href(&mut self, from: usize, to: usize) -> String {
        let (source, WordPage { host, path, .. }) = (&self.pages[from], self.pages[to].clone());
        let (source_host, depth) = (source.host, source.path.matches('/').count() - 1);
        match (from + to) % 7 {
            0 => format!("http://{host}{path}#usage-{from}"),
            1 => format!("HTTP://{}:80{path}", host.to_uppercase()),
            2 if to.is_multiple_of(2) && to > 2 * from => {
                let moved = format!("http://{host}/moved/{to}");
                self.add(&format!("http://{source_host}/go/{to}"), Resource::redirect(302, &moved));
                self.add(&moved, Resource::redirect(301, &format!("..{path}")));
                format!("/go/{to}")
            }
            _ if host == source_host => format!("./{}{}", "../".repeat(depth), &path[1..]),
            3 => format!("//{host}{path}"),
            _ => format!("http://{host}{path}"),
        }
    }

    fn add_crawler_traps(&mut self) {
        let first = self.pages[0].url();
        let decoy = "<h1 class=\"word\">decoy</h1><ul class=\"synonyms\"><li>trap</li></ul>";
        for (host, delay_ms) in HOSTS {
            let mut links = vec![first.as_str(), "mailto:editor@alpha.test", "/missing"];
            if let Some(delay_ms) = delay_ms {
                let rules = format!(
                    "User-agent: *\nDisallow: /private/\nDisallow: /calendar/\n\
                     Allow: /private/open/\nCrawl-delay: 0.{delay_ms:03}\n"
                );
                self.add(&format!("http://{host}{ROBOTS}"), Resource::new(200, TEXT, rules));
                self.add(&format!("http://{host}/private/drafts"), Resource::html(decoy));
                links.extend(["/private/drafts", "/calendar/2026"]);
            }
            if START.contains(host) {
                links.extend(["/broken", "/loop/a", "/shortcut", "/sample.txt"]);
            }
            let links: String =
                links.iter().map(|it| format!("<a href=\"{it}\">{it}</a>\n")).collect();
            self.add(&format!("http://{host}/"), Resource::html(&links));
        }
        for (path, resource) in [
            ("broken", Resource::new(500, TEXT, "Internal error\n".to_owned())),
            ("loop/a", Resource::redirect(302, "b")),
            ("loop/b", Resource::redirect(302, "/loop/a")),
            ("shortcut", Resource::redirect(302, "http://beta.test/private/drafts")),
            ("sample.txt", Resource::new(200, TEXT, decoy.to_owned())),
        ] {
            self.add(&format!("{START}{path}"), resource);
        }
    }
}

/// Returns the host and the path of a normalized URL.
#[must_use]
pub(crate) fn split_url(url: &str) -> (&str, &str) {
    let rest = url.trim_start_matches("http://");
    rest.split_at(rest.find('/').unwrap_or(rest.len()))
}

fn crawl_delay_ms(host: &str) -> Option<u64> {
    HOSTS.iter().find(|(name, _)| *name == host)?.1
}

/// Returns the minimum time between two requests to a host.
pub(super) fn min_request_interval_ms(host: &str) -> u64 {
    crawl_delay_ms(host).unwrap_or(DEFAULT_DELAY_MS)
}

/// Returns whether the host's `robots.txt` allows a URL.
pub(super) fn is_allowed_by_robots(url: &str) -> bool {
    let (host, path) = split_url(url);
    let is_listed = path.starts_with("/private/") || path.starts_with("/calendar/");
    !is_listed || path.starts_with("/private/open/") || crawl_delay_ms(host).is_none()
}
