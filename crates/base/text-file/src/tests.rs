use super::*;

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

#[test]
fn text_is_read_alike_from_every_editor() {
    let expected = "key = \"välue\"\nother = 1\n";
    for mark in ["", "\u{feff}"] {
        for ending in ["\n", "\r\n", "\r"] {
            let text = format!("{mark}{}", expected.replace('\n', ending));
            for file in [text.as_bytes().to_vec(), utf16(&text, u16::to_le_bytes), utf16(&text, u16::to_be_bytes)] {
                assert_eq!(decode(&file).unwrap(), expected, "{file:?}");
                assert_eq!(decode_properties(&file).unwrap(), expected, "{file:?}");
            }
        }
    }
    assert_eq!(decode("\u{feff}a\n\u{feff}b\n".as_bytes()).unwrap(), "a\nb\n");
}

#[test]
fn only_properties_may_be_in_latin_1() {
    assert_eq!(decode(b"a\nv\xE4lue"), Err(InvalidText::Utf8(2)));
    assert_eq!(decode_properties(b"a\r\nv\xE4lue").unwrap(), "a\nvälue");
}

#[test]
fn other_and_mixed_encodings_are_rejected() {
    let appended = [b"a=1\n".to_vec(), utf16("b=2\n", u16::to_le_bytes)].concat();
    assert_eq!(decode_properties(&appended), Err(InvalidText::Utf8(2)));
    assert_eq!(decode(b"\xFF\xFEa\0b"), Err(InvalidText::Utf16));
    assert_eq!(decode(b"\xFF\xFE\0\0a\0\0\0"), Err(InvalidText::Utf32));
}

#[test]
fn binary_data_is_not_converted() {
    for file in [&b""[..], b"k", b"\0\0\0\0", b"a\0b", b"\x30\x82\r\n", b"\xFE\xED\xFE\xED"] {
        assert_eq!(to_utf8(file), file);
    }
}

#[test]
fn a_chunk_may_end_within_a_character() {
    let file = utf16("ключ😀\n", u16::to_le_bytes);
    for size in 1..=file.len() {
        let mut decoder = Utf16Decoder::new(ByteOrder::Little);
        let text: String = file.chunks(size).map(|chunk| decoder.push(chunk).unwrap()).collect();
        assert_eq!((text.as_str(), decoder.finish()), ("ключ😀\n", Ok(())));
    }
}
