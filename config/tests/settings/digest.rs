//! Settings that did not change keep their digest: journals store it, and approvals and open runs are bound to it.
//!
//! If a test here fails, do not update its value. Make `src/load/digest.rs` write the earlier text again.

use understudy_config::{Config, Loaded};

fn load(text: &str) -> Loaded {
    Config::from_text("/etc/understudy/understudy.yaml", text, []).unwrap_or_else(|error| panic!("{error}"))
}

/// The digest of the settings, and that of the first pair's probe targets.
fn digests(text: &str) -> [String; 2] {
    let loaded = load(text);
    [loaded.digest.clone(), loaded.policy().pairs.remove(0).aims]
}

/// The values were computed by commit ca979f2.
#[test]
fn settings_have_the_digests_that_earlier_releases_stored() {
    assert_eq!(
        digests(include_str!("digest/full.yaml")),
        [
            "2da7c6ab8ef9392b6d0936f6047244821ed0742d7aa1acb14055ba1e140bce05",
            "f4185482aeabb4b50433dff2e85efeeda93ac01a2f8d0ce5d69fefa68cf5750a"
        ]
    );
    assert_eq!(
        digests(include_str!("digest/variants.yaml")),
        [
            "eac769631bcb35cde1eaeaddee41683fd5d4bfab4c7422cac7ab33ef8c1b5de4",
            "d8e7a1e2a9ea9e204426b7e3d0f418b03d68e20ca04a8d1284a724b7c35aa3e3"
        ]
    );
    assert_eq!(
        digests(include_str!("digest/short.yaml")),
        [
            "4b87bc3168b80d7efc217f9c60f56aa467a3bea8ed5c69e38a4cbd9354ea348a",
            "5bed9c3fcce95d68dfa492d369c5704c85f6edd3b548b833bd7c30238d76db56"
        ]
    );
}

#[test]
fn keys_that_were_added_later_have_a_fixed_digest_too() {
    assert_eq!(
        load(include_str!("digest/later.yaml")).digest,
        "551fc8ca0818513f5035d63f8f001405f985631fbccc7605eeb5124352a42665"
    );
}

#[test]
fn each_later_key_changes_the_digest() {
    let text = include_str!("digest/later.yaml");
    for (from, to) in [
        ("user: watch", "user: other"),
        ("first_drill: false", "first_drill: true"),
        ("sh.example.net", "bj.example.net"),
        ("two.example.org", "three.example.org"),
        ("language: zh", "language: en"),
    ] {
        assert_ne!(load(&text.replace(from, to)).digest, load(text).digest, "{from}");
    }
}
