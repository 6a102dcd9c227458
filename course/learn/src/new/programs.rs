//! `squall new LANGUAGE worker` and `chat-client`: client programs for the systems of `squall run`.

use std::path::PathBuf;

use super::{FileSet, PACKAGE_JSON, TSCONFIG, missing_language_error};
use crate::cli::NewArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, shell_quote, write_paragraph};

/// A client program template. Its name is given in place of a workload.
struct ProgramTemplate {
    name: &'static str,
    /// Description, printed after the name of the generated file.
    description: &'static str,
    system: &'static str,
    /// Arguments for the example command.
    args: &'static str,
    languages: [Language; 2],
    /// Suggested next step.
    next_step: &'static str,
}

struct Language {
    names: [&'static str; 2],
    /// Name and contents of the main source file.
    main_file: (&'static str, &'static str),
    /// Commands that build the program or install its dependencies.
    setup_commands: &'static str,
    /// Path of the executable.
    program: &'static str,
}

const PYTHON: [&str; 2] = ["python", "py"];
const TYPESCRIPT: [&str; 2] = ["typescript", "ts"];

const PROGRAMS: &[ProgramTemplate] = &[
    ProgramTemplate {
        name: "worker",
        description: "It processes tasks one at a time, in its work function. Start a queue, and \
             then start the worker in another terminal:",
        system: "queue",
        args: "",
        languages: [
            Language {
                names: PYTHON,
                main_file: ("worker.py", include_str!("../../../../nodes/python/worker.py")),
                setup_commands: "",
                program: "./worker.py",
            },
            Language {
                names: TYPESCRIPT,
                main_file: ("worker.ts", include_str!("../../../../nodes/typescript/worker.ts")),
                setup_commands: "npm install && npm run build",
                program: "./worker.js",
            },
        ],
        next_step: "Submit a task:\n\n  curl http://127.0.0.1:3000/task \\\n    -d \
             '{\"type\":\"email\",\"payload\":{\"to\":\"you@example.org\"}}'\n",
    },
    ProgramTemplate {
        name: "chat-client",
        description: "It sends the messages that you type, and reconnects to another server if its \
             server fails. Start the chat, and then start the client in another terminal:",
        system: "chat",
        args: " ada",
        languages: [
            Language {
                names: PYTHON,
                main_file: ("chat.py", include_str!("../../../../nodes/python/chat-client.py")),
                setup_commands: "pip install websockets",
                program: "./chat.py",
            },
            Language {
                names: TYPESCRIPT,
                main_file: ("chat.ts", include_str!("../../../../nodes/typescript/chat-client.ts")),
                setup_commands: "npm install && npm run build",
                program: "./chat.js",
            },
        ],
        next_step: "Then type kill n1 in the terminal that runs the chat, and keep chatting.\n",
    },
];

/// Returns the program names that are accepted in place of a workload.
pub(super) fn template_names() -> impl Iterator<Item = &'static str> {
    PROGRAMS.iter().map(|program| program.name)
}

/// Writes a program and prints the next steps. Returns `None` if no program has the requested name.
pub(super) fn create_if_requested(args: &NewArgs) -> Option<Result<u8, Failure>> {
    PROGRAMS.iter().find(|it| it.name == args.workload).map(|program| program.create(args))
}

impl ProgramTemplate {
    fn create(&self, args: &NewArgs) -> Result<u8, Failure> {
        let of = |it: &&Language| it.names.contains(&&*args.language);
        let language = self.languages.iter().find(of).ok_or_else(|| {
            let known = self.languages.iter().map(|it| it.names[0]);
            missing_language_error(self.name, &args.language, known)
        })?;
        let (main, text) = language.main_file;
        let mut files = vec![(main, text.to_owned())];
        if language.names == TYPESCRIPT {
            // Adapt the node's configuration files to this program's file names.
            let program = language.program.trim_start_matches("./");
            let of_this = |text: &str| text.replace("node.ts", main).replace("node.js", program);
            files.push(("package.json", of_this(PACKAGE_JSON)));
            files.push(("tsconfig.json", of_this(TSCONFIG)));
        }
        let dir = args.dir.clone().unwrap_or_else(|| PathBuf::from(self.name));
        FileSet::create(&dir, &files, |name, _| name.as_os_str() == main)?.keep();
        let dir = dir.to_string_lossy();
        let dir = shell_quote(&dir);
        let mut text = String::new();
        write_paragraph(0, &format!("Created {main} in {dir}. {}", self.description), &mut text);
        text.push_str(&format!("\n  squall run {}\n\n  cd {dir}\n", self.system));
        if !language.setup_commands.is_empty() {
            text.push_str(&format!("  {}\n", language.setup_commands));
        }
        text.push_str(&format!("  {}{}\n\n{}", language.program, self.args, self.next_step));
        print_stdout(&text)?;
        Ok(0)
    }
}
