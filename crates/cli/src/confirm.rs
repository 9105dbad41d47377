//! Asks for confirmation before a step that cannot be undone.

use std::io::{self, BufRead, IsTerminal, Write};

use clap::Args;

use super::Failure;

/// The arguments of every command that destroys something.
#[derive(Args)]
pub struct Confirm {
    /// Do not ask for confirmation; without a terminal, the command never asks
    #[arg(long, short)]
    yes: bool,
}

impl Confirm {
    /// Describes the step, and asks for confirmation if a user can answer.
    ///
    /// # Errors
    /// Fails if the response is not yes.
    pub fn ask(&self, what: &str) -> Result<(), Failure> {
        if self.yes || !io::stdin().is_terminal() || !io::stderr().is_terminal() {
            return Ok(());
        }
        ask(what, &mut io::stdin().lock(), &mut io::stderr())
    }

    /// Like [`ask`](Self::ask), for a command that has used its standard input. So a user at a terminal needs `--yes`.
    pub fn require_flag(&self, what: &str) -> Result<(), Failure> {
        if self.yes || !io::stderr().is_terminal() {
            return Ok(());
        }
        Err(format!("nothing was changed; to confirm, add --yes. {what}").into())
    }
}

fn ask(what: &str, answers: &mut impl BufRead, questions: &mut impl Write) -> Result<(), Failure> {
    write!(questions, "{what}\nContinue? [y/N] ")?;
    questions.flush()?;
    let mut answer = String::new();
    answers.read_line(&mut answer)?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err("nothing was changed".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_yes_is_yes() {
        for (answer, is_yes) in
            [("y\n", true), ("Yes\n", true), ("\n", false), ("n\n", false), ("yeah\n", false), ("", false)]
        {
            let mut question = Vec::new();
            assert_eq!(ask("deletes t", &mut answer.as_bytes(), &mut question).is_ok(), is_yes, "{answer:?}");
            assert_eq!(String::from_utf8(question).unwrap(), "deletes t\nContinue? [y/N] ");
        }
    }
}
