//! The languages of the node libraries, other than Rust.

/// A language, with the command that builds its starter and the resulting program.
pub(crate) struct Language {
    pub(crate) name: &'static str,
    pub(crate) build: &'static str,
    pub(crate) program: &'static str,
}

pub(crate) const PYTHON: Language = Language { name: "python", build: "", program: "node.py" };
pub(crate) const JAVASCRIPT: Language =
    Language { name: "javascript", build: "", program: "node.js" };
pub(crate) const GO: Language =
    Language { name: "go", build: "go build -o node .", program: "node" };

/// Turns a function of a [`Language`] into one test per language.
macro_rules! test_each_language {
    ($test:ident) => {
        mod $test {
            #[test]
            fn python() {
                super::$test(&crate::languages::PYTHON);
            }

            #[test]
            #[ignore = "needs Node.js"]
            fn javascript() {
                super::$test(&crate::languages::JAVASCRIPT);
            }

            #[test]
            #[ignore = "needs Go"]
            fn go() {
                super::$test(&crate::languages::GO);
            }
        }
    };
}

pub(crate) use test_each_language;
