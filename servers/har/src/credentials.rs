//! Finds the login of a recording, and the user names and passwords that were typed.

use super::action::Action;
use super::has_word;
use super::recording::{Capture, Exchange, Pairs};
use super::secrets::{is_csrf_name, is_identity, is_password};

const USER_VARIABLE: &str = "LOGIN_USER";
const PASSWORD_VARIABLE: &str = "LOGIN_PASSWORD";
/// A shorter password is found only where it is a whole value.
const EMBEDDED_BYTES_MIN: usize = 4;
const SIGNUP_NAMES: [&str; 3] = ["signup", "register", "registration"];
/// The usual ends of the name of a login's field for the user.
const USER_NAMES: [&str; 3] = ["username", "email", "user"];

/// The values of all requests with a password.
pub(super) struct Credentials {
    passwords: Vec<String>,
    identities: Vec<String>,
    /// The user name of the login.
    user: Option<String>,
    /// The password of the login.
    password: Option<String>,
}

impl Credentials {
    pub(super) fn find(exchanges: &[Exchange], login: Option<usize>) -> Self {
        // Failed logins count too, since a mistyped password reveals most of the right one.
        let attempts = exchanges.iter().filter(|exchange| has_password(exchange));
        let all = Vec::from_iter(attempts.flat_map(Exchange::fields));
        let own = login.map_or_else(Pairs::new, |index| exchanges[index].fields());

        let usual_user = values_named(&own, is_usual_user_name).into_iter().next();
        Self {
            passwords: values_named(&all, is_password),
            identities: values_named(&all, is_user_name),
            user: usual_user.or_else(|| values_named(&own, is_user_name).into_iter().next()),
            password: values_named(&own, is_password).into_iter().next(),
        }
    }

    /// Returns whether a value is a user name, or contains a password.
    pub(super) fn is_in(&self, value: &str) -> bool {
        let is_in_value = |password: &String| {
            password == value || password.len() >= EMBEDDED_BYTES_MIN && value.contains(password)
        };
        self.passwords.iter().any(is_in_value) || self.identities.iter().any(|own| own == value)
    }

    /// Returns the variable for a field whose value is the login's user name or password.
    pub(super) fn variable_for(&self, name: &str, value: &str) -> Option<&'static str> {
        // The two can be equal in a test account.
        if self.user.as_deref() == Some(value) && !is_password(name) {
            Some(USER_VARIABLE)
        } else {
            (self.password.as_deref() == Some(value)).then_some(PASSWORD_VARIABLE)
        }
    }
}

/// Returns the index of the login. Of several attempts in a row, the last has succeeded.
pub(super) fn find_login(exchanges: &[Exchange], actions: &[Action]) -> Option<usize> {
    let is_login = |index: usize| {
        let exchange = &exchanges[index];
        let is_signup = has_word(&exchange.path, &SIGNUP_NAMES)
            || has_word(&actions[index].label, &SIGNUP_NAMES);
        has_password(exchange) && !is_signup && exchange.capture != Capture::Lost
    };
    let first = (0..exchanges.len()).find(|&index| is_login(index))?;

    let mut login = first;
    for (index, (exchange, action)) in exchanges.iter().zip(actions).enumerate().skip(first) {
        let is_same =
            exchange.path == exchanges[first].path && action.label == actions[first].label;
        if is_same && is_login(index) {
            login = index;
        } else if !action.is_read {
            break;
        }
    }
    Some(login)
}

pub(super) fn has_password(exchange: &Exchange) -> bool {
    !exchange.is_read() && exchange.fields().iter().any(|(name, _)| is_password(name))
}

/// Returns the values of the fields with a matching name, apart from empty ones.
fn values_named(fields: &Pairs, is_match: fn(&str) -> bool) -> Vec<String> {
    let matching = fields.iter().filter(|(name, value)| is_match(name) && !value.is_empty());
    matching.map(|(_, value)| value.clone()).collect()
}

fn is_user_name(name: &str) -> bool {
    is_identity(name) && !is_password(name) && !is_csrf_name(name) && name != "operationName"
}

fn is_usual_user_name(name: &str) -> bool {
    let name = name.trim_end_matches(']').to_ascii_lowercase();
    USER_NAMES.iter().any(|end| name.ends_with(end))
}
