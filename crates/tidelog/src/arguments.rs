//! Parses the command line. Flags may precede the command, as in `tidelog --bootstrap HOST:PORT topic list`, and `--json`
//! stands for `--output=json`.

use std::ffi::OsString;

use clap::{CommandFactory, Parser};

use crate::Cli;

/// Parses the command line as it is, and if that fails, after [normalizing](normalize) it. A request for help or for the
/// version is an error too, and is never retried.
pub(crate) fn parse(line: &[OsString]) -> Result<Cli, clap::Error> {
    let error = match Cli::try_parse_from(line) {
        Err(error) if error.use_stderr() => error,
        parsed => return parsed,
    };
    match normalize(line).map(Cli::try_parse_from) {
        Some(Err(second)) if second.use_stderr() => Err(error),
        Some(parsed) => parsed,
        None => Err(error),
    }
}

/// Moves the flags that precede the command behind it. Returns `None` if another word precedes the command. No word may
/// become an operand by the move, or `tidelog typo topic delete` would delete a topic.
fn normalize(line: &[OsString]) -> Option<Vec<OsString>> {
    let (program, words) = line.split_first()?;
    let known = Cli::command();
    let command = words.iter().position(|word| word == "help" || known.find_subcommand(word).is_some())?;
    let (early, rest) = words.split_at(command);
    let flags = if rest[0] == "help" { Vec::new() } else { join_values(early)? };
    let (rest, operands) = rest.split_at(rest.iter().position(|word| word == "--").unwrap_or(rest.len()));
    let words = rest.iter().cloned().chain(flags);
    let words = words.map(|word| if word == "--json" { "--output=json".into() } else { word });
    Some([program.clone()].into_iter().chain(words).chain(operands.iter().cloned()).collect())
}

/// Rewrites each `--flag value` as `--flag=value`, which the parser rejects if the flag takes no value. Returns `None` if a
/// word is neither a flag nor its value.
fn join_values(words: &[OsString]) -> Option<Vec<OsString>> {
    let is_flag = |word: &OsString| word.as_encoded_bytes().starts_with(b"-") && word != "-" && word != "--";
    let mut flags = Vec::new();
    let mut words = words.iter().peekable();
    while let Some(word) = words.next() {
        if !is_flag(word) {
            return None;
        }
        let mut flag = word.clone();
        let has_value = word.as_encoded_bytes().contains(&b'=');
        if let Some(value) = words.next_if(|next| !has_value && !is_flag(next)) {
            flag.push("=");
            flag.push(value);
        }
        flags.push(flag);
    }
    Some(flags)
}

#[cfg(test)]
mod tests {
    use clap::error::ErrorKind;

    use super::*;

    fn parse_line(line: &str) -> Result<Cli, clap::Error> {
        parse(&line.split_whitespace().map(Into::into).collect::<Vec<_>>())
    }

    /// Returns every command, such as `topic` and `topic delete`.
    fn commands(parent: &clap::Command) -> Vec<String> {
        let mut all = Vec::new();
        for command in parent.get_subcommands() {
            all.push(command.get_name().to_owned());
            all.extend(commands(command).iter().map(|child| format!("{} {child}", command.get_name())));
        }
        all
    }

    #[test]
    fn arguments_are_understood_as_people_write_them() {
        assert!(parse_line("tidelog --bootstrap a:1 topic list").is_ok_and(|cli| cli.command.is_some()));
        assert!(parse_line("tidelog -o json --yes topic delete a").is_ok_and(|cli| cli.command.is_some()));
        assert!(parse_line("tidelog topic list --json").is_ok_and(|cli| cli.command.is_some()));
        assert!(parse_line("tidelog --data-dir topic").is_ok_and(|cli| cli.command.is_none()));
        let reason = parse_line("tidelog --bootstap a:1 topic list").err().unwrap().to_string();
        assert!(reason.contains("--bootstap"), "{reason}");
    }

    #[test]
    fn asking_for_help_runs_no_command() {
        let all = commands(&Cli::command());
        assert!(all.contains(&"topic delete".to_owned()));
        for command in all {
            let forms = [
                format!("tidelog help {command}"),
                format!("tidelog --bootstrap a:1 help {command}"),
                format!("tidelog --yes help {command}"),
                format!("tidelog {command} --help"),
                format!("tidelog {command} -h"),
            ];
            for line in forms {
                let help = parse_line(&line).err().unwrap_or_else(|| panic!("`{line}` runs a command"));
                assert_eq!(help.kind(), ErrorKind::DisplayHelp, "{line}");
                assert!(help.to_string().contains(&format!("Usage: tidelog {command}")), "{line}: {help}");
            }
            for line in [format!("tidelog help {command} name"), format!("tidelog --help {command} -- name")] {
                assert!(parse_line(&line).is_err(), "`{line}` runs a command");
            }
        }
    }

    #[test]
    fn a_word_before_the_command_never_becomes_its_operand() {
        for early in ["typo", "--yes typo", "--bootstrap a:1 typo", "--bootstrap=a:1 typo", "-- typo", "-"] {
            assert!(parse_line(&format!("tidelog {early} topic delete")).is_err(), "{early}");
            assert!(parse_line(&format!("tidelog {early} topic delete orders")).is_err(), "{early}");
        }
        let line: Vec<OsString> = "tidelog --bootstrap a:1 topic delete -- --json".split(' ').map(Into::into).collect();
        assert_eq!(normalize(&line).unwrap(), ["tidelog", "topic", "delete", "--bootstrap=a:1", "--", "--json"]);
    }
}
