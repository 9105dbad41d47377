//! Repairs PEM text that has lost its line breaks.

use super::pem;

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// Restores the line breaks in each PEM section, and drops the text between sections. Environment variables, YAML and
/// shells turn line breaks into spaces, or indent the lines. Kafka accepts such input, but most parsers do not.
///
/// A section that is unterminated or contains non-Base64 characters is left unchanged, so that the PEM parser reports
/// the error.
pub fn pem_lines(text: &[u8]) -> Vec<u8> {
    let text = text_file::to_utf8(text);
    let text = String::from_utf8_lossy(&text);
    let (mut lines, mut rest) = (String::new(), &*text);
    while let Some(start) = rest.find(BEGIN) {
        rest = &rest[start..];
        let Some((label, body, next)) = split_section(rest) else { break };
        let base64: String = body.split_ascii_whitespace().collect();
        if base64.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte)) {
            lines += &pem(label, &base64)
        } else {
            lines = lines + &rest[..rest.len() - next.len()] + "\n"
        }
        rest = next;
    }
    // What remains is an unterminated section, or input without any sections.
    if rest.contains(BEGIN) || lines.is_empty() {
        lines += rest;
    }
    lines.into()
}

/// Splits a text that starts with a section into the section's label, its body, and what follows.
fn split_section(text: &str) -> Option<(&str, &str, &str)> {
    let (label, rest) = text.strip_prefix(BEGIN)?.split_once(DASHES)?;
    let (body, next) = rest.split_once(&format!("{DASHES}END {label}{DASHES}"))?;
    Some((label, body, next))
}
