//! Passwords that are read from a file, the environment or a prompt.

use std::error::Error;
use std::io::{self, BufRead, IsTerminal, Write};
use std::path::Path;

use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

/// Reads the first line of a file.
pub fn read_file(path: &Path) -> Result<String, String> {
    let text = text_file::read(path).map_err(|err| format!("cannot read {}: {err}", path.display()))?;
    match text.lines().next().unwrap_or_default() {
        "" => Err(format!("{} is empty; write the password into its first line", path.display())),
        password => Ok(password.to_owned()),
    }
}

/// Asks the user at the terminal, without showing the response.
///
/// # Errors
/// Without a terminal, fails with `hint`, which describes the alternatives.
pub fn ask(question: &str, hint: &str) -> Result<String, Box<dyn Error + Send + Sync>> {
    let stdin = io::stdin();
    if !stdin.is_terminal() || !io::stderr().is_terminal() {
        return Err(hint.into());
    }
    write!(io::stderr(), "{question}: ")?;
    io::stderr().flush()?;
    let shown = tcgetattr(&stdin)?;
    let mut hidden = shown.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&stdin, OptionalActions::Flush, &hidden)?;
    let mut answer = String::new();
    let read = stdin.lock().read_line(&mut answer);
    tcsetattr(&stdin, OptionalActions::Flush, &shown)?;
    writeln!(io::stderr())?;
    read?;
    Ok(answer.trim_end_matches(['\r', '\n']).to_owned())
}
