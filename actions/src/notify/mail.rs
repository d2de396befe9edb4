//! The input for a program that delivers notices, such as `sendmail` or `mail`.
//!
//! It is the message, followed by the link. A program that reads a complete e-mail also gets a subject header, or it
//! would parse the start of the message as headers. Start reading at [`input`].

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::message::Message;
use super::text::{heading, label, link, message};

/// Programs that read an e-mail with its headers.
const MAILERS: [&str; 2] = ["sendmail", "msmtp"];

/// Bytes of an encoded word: its line then has at most 76 characters (RFC 2047, section 2).
const WORD: usize = 39;

/// The standard input for `command`.
pub fn input(command: &[String], words: &Message) -> Vec<u8> {
    let link = link(words).map(|link| format!("\n{}: {link}\n", label(words))).unwrap_or_default();
    let text = format!("{}\n{link}", message(words));
    let program = command.first().map(Path::new).and_then(Path::file_name);
    if !program.is_some_and(|name| MAILERS.iter().any(|mailer| name == *mailer)) {
        return text.into();
    }
    let kind = "MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit";
    format!("Subject: {}\n{kind}\n\n{text}", header(&heading(words))).into()
}

/// The variables that the program gets in addition to those of every hook.
pub fn variables(words: &Message) -> Vec<(String, String)> {
    [
        ("UNDERSTUDY_EVENT", words.event.clone()),
        ("UNDERSTUDY_SUBJECT", heading(words)),
        ("UNDERSTUDY_MESSAGE", message(words)),
        ("UNDERSTUDY_LINK", words.link.clone()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .to_vec()
}

/// `text` as the value of a header: one line, in ASCII.
fn header(text: &str) -> String {
    let line = text.replace('\n', " ");
    if line.is_ascii() {
        return line;
    }
    let (mut words, mut rest) = (Vec::new(), line.as_str());
    while !rest.is_empty() {
        let (word, behind) = rest.split_at(rest.floor_char_boundary(WORD));
        words.push(format!("=?utf-8?B?{}?=", STANDARD.encode(word)));
        rest = behind;
    }
    words.join("\n ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(site: &str) -> Message {
        Message {
            words: crate::TemplateVars {
                message: "nexus: Start the failover to sh?".into(),
                link: "https://dr.example.net/pairs/nexus".into(),
                ..Default::default()
            },
            title: format!("nexus: question (understudy at {site})"),
            link_text: "Review and answer".into(),
            ..Message::default()
        }
    }

    fn read(program: &str, words: &Message) -> String {
        String::from_utf8(input(&[program.to_owned()], words)).unwrap()
    }

    #[test]
    fn mail_gets_the_message_and_sendmail_an_e_mail_with_a_subject() {
        let text = "nexus: Start the failover to sh?\n\nReview and answer: https://dr.example.net/pairs/nexus\n";

        assert_eq!(read("mail", &words("sh")), text);
        let mail = read("/usr/sbin/sendmail", &words("sh"));
        let (headers, body) = mail.split_once("\n\n").unwrap();
        assert!(headers.starts_with("Subject: nexus: question (understudy at sh)\nMIME-Version: 1.0\n"), "{headers}");
        assert_eq!(body, text);
    }

    #[test]
    fn a_subject_stays_one_header_of_short_ascii_lines_whatever_is_in_it() {
        let mail = read("sendmail", &words(&format!("上海\nBcc: all@example.org {}", "站".repeat(60))));

        let subject = mail.split_once("\nMIME").unwrap().0;
        assert!(subject.is_ascii() && !subject.contains("Bcc"), "{subject}");
        assert!(subject.lines().skip(1).all(|line| line.starts_with(" =?utf-8?B?") && line.len() <= 76), "{subject}");
    }
}
