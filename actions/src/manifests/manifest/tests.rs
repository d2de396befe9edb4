use std::path::PathBuf;

use super::*;

#[test]
fn documents_of_one_file_and_items_of_a_list_are_objects_of_their_own() {
    let text = "---\n# nothing\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: a}\n---\napiVersion: v1\nkind: List\nitems:\n- apiVersion: v1\n  kind: Secret\n  metadata: {name: b}\n";

    let found = read_file(&file("x.yaml", text).1).unwrap();

    assert_eq!(found.iter().map(|m| m.name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
}

#[test]
fn items_of_a_typed_list_get_its_kind_and_version() {
    let text = "apiVersion: apps/v1\nkind: StatefulSetList\nmetadata: {resourceVersion: '7'}\nitems: [{metadata: {name: a}}]\n\
                ---\napiVersion: v1\nkind: SecretList\nitems: null\n\
                ---\napiVersion: example.net/v1\nkind: AllowList\nmetadata: {name: b}\nitems: [c]\n";

    let found = read_bytes("x.yaml", text.as_bytes()).unwrap();

    let named: Vec<_> = found.iter().map(|one| [&one.api_version, &one.kind, &one.name]).collect();
    assert_eq!(named, [["apps/v1", "StatefulSet", "a"], ["example.net/v1", "AllowList", "b"]]);
    assert_eq!((&found[0].object["apiVersion"], &found[0].object["kind"]), (&"apps/v1".into(), &"StatefulSet".into()));
    let untyped = read_bytes("x.yaml", b"apiVersion: v1\nkind: List\nitems: [{metadata: {name: a}}]").unwrap_err();
    assert_eq!(untyped.message, "x.yaml: an object has no apiVersion");
}

#[test]
fn json_is_taken_as_kubectl_takes_it() {
    let secret = r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a"}}"#;
    let comma = secret.replace("}}", "},\n}");

    for (text, objects) in [(secret, 1), (&*format!("{secret}\n{secret}"), 2), (&*comma, 1)] {
        assert_eq!(read_bytes("x.json", text.as_bytes()).map(|found| found.len()), Ok(objects), "{text}");
    }
}

#[test]
fn a_file_that_powershell_wrote_is_taken() {
    let text = "apiVersion: v1\r\nkind: Secret\r\nmetadata: {name: a}\r\n";
    let wide = |mark: &[u8], bytes: fn(u16) -> [u8; 2]| {
        [mark, &text.encode_utf16().flat_map(bytes).collect::<Vec<_>>()].concat()
    };
    let files = [
        [&[0xef, 0xbb, 0xbf], text.as_bytes()].concat(),
        wide(&[0xff, 0xfe], u16::to_le_bytes),
        wide(&[0xfe, 0xff], u16::to_be_bytes),
    ];

    for file in files {
        assert_eq!(read_bytes("x.yaml", &file).unwrap()[0].name, "a");
    }
    assert_eq!(read_bytes("x.yaml", b"\xff\xfea").unwrap_err().message, "x.yaml is not text");
}

#[test]
fn texts_that_look_like_numbers_stay_texts() {
    let text = "apiVersion: v1\nkind: X\nmetadata: {name: a}\nimageFormat: \"2\"\nsize: 10Gi\non: true\n";

    let found = read_file(&file("x.yaml", text).1).unwrap();

    assert_eq!(found[0].object["imageFormat"], "2");
    assert_eq!(found[0].object["size"], "10Gi");
}

#[test]
fn an_error_names_file_and_line_and_never_shows_the_text() {
    let text = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata:\n  password: aHVudGVyMg==\n  password: aHVudGVyMw==\n";
    let (_keep, path) = file("secret.yaml", text);

    let error = read_file(&path).unwrap_err().to_string();

    assert!(error.contains("secret.yaml") && error.contains("line 6"), "{error}");
    assert!(!error.contains("aHVudGVy"), "{error}");
}

#[test]
fn a_document_without_a_name_is_refused() {
    let error = read_file(&file("x.yaml", "apiVersion: v1\nkind: Secret\n").1).unwrap_err();

    assert_eq!(error.message, "x.yaml: an object has no metadata.name");
}

#[test]
fn a_file_that_is_too_long_is_refused_without_being_read_completely() {
    let (_keep, path) = file("x.yaml", &"#".repeat(5 * 1024 * 1024));

    let error = read_file(&path).unwrap_err();

    assert!(error.message.ends_with("x.yaml is larger than 4 MiB"), "{error}");
}

#[test]
fn a_missing_file_is_named() {
    let error = read_file(std::path::Path::new("/nowhere/x.yaml")).unwrap_err();

    assert!(error.message.starts_with("/nowhere/x.yaml cannot be read: No such file"), "{error}");
}

#[test]
fn debug_output_shows_no_content() {
    let found =
        read_file(&file("x.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata: {p: aHVudGVyMg==}\n").1);

    assert_eq!(format!("{:?}", found.unwrap()), "[x.yaml: Secret a]");
}

fn file(name: &str, text: &str) -> (tempfile::TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(name);
    std::fs::write(&path, text).unwrap();
    (directory, path)
}
