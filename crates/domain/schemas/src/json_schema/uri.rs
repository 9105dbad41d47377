//! URI references (RFC 3986). Unlike in a URL library, the base may be relative or empty: many schemas have no `$id`.

/// Splits a reference into the URI and the fragment.
pub(super) fn split_fragment(reference: &str) -> (&str, &str) {
    reference.split_once('#').unwrap_or((reference, ""))
}

/// Resolves a reference against a base (RFC 3986, section 5.2). Neither has a fragment.
pub(super) fn resolve(base: &str, reference: &str) -> String {
    let [base_scheme, base_authority, base_path, base_query] = components(base);
    let [scheme, authority, path, query] = components(reference);
    let (scheme, authority, path, query) = if !scheme.is_empty() {
        (scheme, authority, path.to_owned(), query)
    } else if !authority.is_empty() {
        (base_scheme, authority, path.to_owned(), query)
    } else if path.is_empty() {
        (base_scheme, base_authority, base_path.to_owned(), if query.is_empty() { base_query } else { query })
    } else {
        let directory = match base_path.rfind('/') {
            _ if path.starts_with('/') => "",
            Some(end) => &base_path[..=end],
            None if base_authority.is_empty() => "",
            None => "/",
        };
        (base_scheme, base_authority, [directory, path].concat(), query)
    };
    [&scheme.to_lowercase(), &authority.to_lowercase(), &without_dot_segments(&path), query].concat()
}

/// Returns the scheme, authority, path and query, each with its delimiter.
fn components(uri: &str) -> [&str; 4] {
    let (uri, query) = uri.split_at(uri.find('?').unwrap_or(uri.len()));
    let colon = uri.find([':', '/']).filter(|end| uri[*end..].starts_with(':'));
    let (scheme, rest) = uri.split_at(colon.map_or(0, |colon| colon + 1));
    let end = rest.strip_prefix("//").map_or(0, |host| 2 + host.find('/').unwrap_or(host.len()));
    [scheme, &rest[..end], &rest[end..], query]
}

fn without_dot_segments(path: &str) -> String {
    let (root, path) = path.split_at(usize::from(path.starts_with('/')));
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    if matches!(path.rsplit('/').next(), Some("." | "..")) {
        segments.push("");
    }
    [root, &segments.join("/")].concat()
}

/// Decodes percent-encoded bytes. A `%` that is not followed by two hexadecimal digits stands for itself.
pub(super) fn decode(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let code = piece.get(..2).filter(|code| !code.starts_with('+'));
        let (byte, rest) =
            code.and_then(|code| u8::from_str_radix(code, 16).ok()).map_or((b'%', piece), |byte| (byte, &piece[2..]));
        bytes.push(byte);
        bytes.extend(rest.bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
