//! Builds `docs/reference/command-line.md` from the help texts of the commands.

use std::fmt::Write;
use std::path::Path;

use clap::{Command, CommandFactory};

/// The introduction of the page.
const INTRODUCTION: &str = "# The command line

`tidelog` alone (or `tidelog serve`) is the broker. Every other command is a client, and connects to `localhost:9092`
unless `--bootstrap` or the environment specifies another broker. This page is generated from the binary's own help, and a test
compares the two.

**Output.** Results go to standard output, and everything else goes to standard error. On a terminal, a result is a
table with headings. In a pipe, it is tab-separated text without headings. `--output json` prints one JSON document in
a line: an object, or a list of objects. `tidelog consume --output json` prints an object for each record, one per
line. The keys are mostly the headings, with `_` for spaces, and never change. An unknown value is `null` (`-` in a table). A command
with several steps lists the completed steps, even if one of them fails.

**Exit codes.**

| code | |
|---|---|
| 0 | success; also for a `consume` that ended by Ctrl-C, or because its reader closed the pipe |
| 1 | an error: one line on standard error gives the reason and a fix |
| 2 | wrong arguments: the command has done nothing |

**Confirmation.** Before a step that cannot be undone, a command describes the step, and asks for confirmation if
standard input and standard error are a terminal. `--yes` skips the confirmation.

**Environment.**

| variable | |
|---|---|
| `TIDELOG_BOOTSTRAP` | the same as `--bootstrap` |
| `TIDELOG_USER`, `TIDELOG_PASSWORD` | the user to log in as, and the password |
| `TIDELOG_CA`, `TIDELOG_CERTIFICATE` | the same as `--ca` and `--certificate` |
| `TIDELOG_OUTPUT` | the same as `--output` |
| `TIDELOG_LOG` | the log level of `tidelog serve`, such as `info`, or `broker=info` for one part of it |
| `TIDELOG_<SETTING>` | a setting of `tidelog serve` ([configuration.md](configuration.md)) |

An argument takes precedence over the file of `--command-config`, and the file over the environment. A password is used
only for the user from the same source: the file or the environment.

**Shell completion and manual pages**: [`tidelog completions`](#tidelog-completions), [`tidelog man`](#tidelog-man).
";

fn page() -> String {
    // Wrap the help at the same width as the rest of the page.
    let mut cli = crate::Cli::command().term_width(110).disable_help_subcommand(true);
    cli.build();
    let mut page = INTRODUCTION.to_owned();
    print_command(&mut cli, "tidelog", &mut page);
    page
}

fn print_command(command: &mut Command, name: &str, page: &mut String) {
    // A command group has no section; only its subcommands do.
    let is_family = command.has_subcommands() && name != "tidelog";
    if !is_family {
        let help = command.render_help().to_string();
        let help = help.lines().map(str::trim_end).collect::<Vec<_>>().join("\n");
        write!(page, "\n## {name}\n\n```text\n{help}\n```\n").unwrap();
    }
    for subcommand in command.get_subcommands_mut().filter(|subcommand| !subcommand.is_hide_set()) {
        let name = format!("{name} {}", subcommand.get_name());
        print_command(subcommand, &name, page);
    }
}

/// `UPDATE_DOCS=1 cargo test -p tidelog reference` writes the page.
#[test]
fn the_page_of_the_reference_says_what_the_help_says() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/command-line.md");
    let expected = page();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &expected).unwrap();
    }
    let found = std::fs::read_to_string(&path).unwrap_or_default();
    let difference = expected.lines().zip(found.lines()).position(|(one, other)| one != other);
    let hint = "run `UPDATE_DOCS=1 cargo test -p tidelog reference`";
    assert!(expected == found, "docs/reference/command-line.md is not the help, from line {difference:?} on: {hint}");
}

#[test]
fn each_command_says_what_it_does_and_each_argument_what_it_is() {
    fn look(command: &Command, name: &str) {
        assert!(command.get_about().is_some(), "{name} says nothing");
        for argument in command.get_arguments() {
            assert!(argument.get_help().is_some(), "{name}: {} says nothing", argument.get_id());
        }
        for subcommand in command.get_subcommands().filter(|command| command.get_name() != "help") {
            look(subcommand, &format!("{name} {}", subcommand.get_name()));
        }
    }
    look(&crate::Cli::command(), "tidelog");
}
