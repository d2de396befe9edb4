//! The input for a program that delivers notices, such as `sendmail` or `mail`.
//!
//! It is the message, followed by the link. A program that reads a complete e-mail also gets headers, or it
//! would parse the start of the message as headers. Start reading at [`input`].

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use understudy_clients::clock;

use super::message::Message;
use super::text::{heading, label, link, message};

/// Programs that read an e-mail with its headers.
const MAILERS: [&str; 2] = ["sendmail", "msmtp"];

/// Bytes of an encoded word: its line then has at most 76 characters (RFC 2047, section 2).
const WORD: usize = 39;

/// The longest line of an e-mail, in bytes (RFC 5322, section 2.1.1).
const LINE: usize = 998;

/// Options of the mailers whose next argument may look like an address and is no recipient.
const SENDER_OPTIONS: [&str; 3] = ["-f", "-r", "--from"];
const OTHER_OPTIONS: [&str; 7] = ["-F", "-V", "-a", "-C", "--account", "--user", "--file"];

/// The standard input for `command`.
pub fn input(command: &[String], words: &Message) -> Vec<u8> {
    let link = link(words).map(|link| format!("\n{}: {link}\n", label(words))).unwrap_or_default();
    let text = format!("{}\n{link}", message(words));
    let program = command.first().map(Path::new).and_then(Path::file_name);
    if !program.is_some_and(|name| MAILERS.iter().any(|mailer| name == *mailer)) {
        return text.split_inclusive('\n').map(as_text).collect::<String>().into();
    }
    let (from, to) = addresses(&command[1..]);
    // Without one, the mailer adds its own sender.
    let from = from.map(|from| format!("From: {from}\n")).unwrap_or_default();
    let to = if to.is_empty() { "undisclosed-recipients:;".to_owned() } else { to.join(",\n ") };
    let date = clock::timestamp().strftime("%a, %d %b %Y %H:%M:%S +0000");
    let subject = header(&heading(words));
    let (encoding, body) = body(text);
    let headers = [
        format!("{from}To: {to}"),
        format!("Date: {date}"),
        // No out-of-office reply is sent to it (RFC 3834).
        "Auto-Submitted: auto-generated".into(),
        format!("Subject: {subject}"),
        "MIME-Version: 1.0".into(),
        "Content-Type: text/plain; charset=utf-8".into(),
        format!("Content-Transfer-Encoding: {encoding}"),
    ];
    format!("{}\n\n{body}", headers.join("\n")).into()
}

/// `mail` ends at a line with a single dot, and may run one that begins with a tilde as a command.
fn as_text(line: &str) -> String {
    if line.trim_end() == "." || line.starts_with('~') { format!(" {line}") } else { line.to_owned() }
}

/// The sender and the recipients among the arguments of a mailer.
fn addresses(arguments: &[String]) -> (Option<&str>, Vec<&str>) {
    let is_address = |text: &&str| text.contains('@') && !text.contains(char::is_control);
    let mut from = None;
    let mut to = Vec::new();
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        if SENDER_OPTIONS.contains(&argument) {
            from = arguments.next();
        } else if OTHER_OPTIONS.contains(&argument) {
            arguments.next();
        } else if argument.starts_with('-') {
            from = ["--from=", "-f", "-r"].iter().find_map(|option| argument.strip_prefix(option)).or(from);
        } else {
            to.extend(Some(argument).filter(is_address));
        }
    }
    (from.filter(is_address), to)
}

/// The transfer encoding and the body. It is encoded if a mailer would end at one of its lines, or change one.
fn body(text: String) -> (&'static str, String) {
    if text.lines().all(|line| line.len() <= LINE && !line.starts_with('.')) {
        return ("8bit", text);
    }
    // 57 bytes make a line of 76 characters (RFC 2045, section 6.8).
    ("base64", text.replace('\n', "\r\n").as_bytes().chunks(57).map(|line| STANDARD.encode(line) + "\n").collect())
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
    // A reader would decode what looks like an encoded word.
    if line.is_ascii() && !line.contains("=?") {
        return line;
    }
    let mut words = Vec::new();
    let mut rest = line.as_str();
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
        assert!(headers.contains("\nSubject: nexus: question (understudy at sh)\nMIME-Version: 1.0\n"), "{headers}");
        let date = headers.lines().find_map(|line| line.strip_prefix("Date: ")).unwrap();
        jiff::fmt::rfc2822::parse(date).unwrap();
        assert_eq!(body, text);
    }

    #[test]
    fn the_headers_name_the_sender_and_the_recipients_of_the_command() {
        for (command, expected) in [
            ("sendmail -i a@example.org b@example.org", "To: a@example.org,\n b@example.org\n"),
            ("sendmail -f dr@example.org a@example.org", "From: dr@example.org\nTo: a@example.org\n"),
            (
                "msmtp --from=dr@example.org -a me@example.org -- a@example.org",
                "From: dr@example.org\nTo: a@example.org\n",
            ),
            ("sendmail root", "To: undisclosed-recipients:;\n"),
        ] {
            let command: Vec<String> = command.split(' ').map(str::to_owned).collect();

            let mail = String::from_utf8(input(&command, &words("sh"))).unwrap();

            assert_eq!(mail.split_once("Date: ").unwrap().0, expected);
        }
    }

    #[test]
    fn no_line_of_a_message_ends_the_mail_or_is_too_long_for_it() {
        let with = |text: &str| {
            let mut message = Message::default();
            message.words.message = text.into();
            message
        };
        for text in ["before\n.\nafter", &"站".repeat(400)] {
            let mail = read("sendmail", &with(text));

            let body = mail.split_once("base64\n\n").unwrap().1;
            assert!(body.lines().all(|line| line.len() <= 76), "{body}");
            let decoded = String::from_utf8(STANDARD.decode(body.replace('\n', "")).unwrap()).unwrap();
            assert_eq!(decoded, format!("{text}\n").replace('\n', "\r\n"));
        }
        assert_eq!(read("mail", &with("before\n.\n~q")), "before\n .\n ~q\n");
        assert!(!header("=?utf-8?Q?=0A?=").contains("?Q?"));
    }

    #[test]
    fn a_subject_stays_one_header_of_short_ascii_lines_whatever_is_in_it() {
        let mail = read("sendmail", &words(&format!("上海\nBcc: all@example.org {}", "站".repeat(60))));

        let subject = mail.split_once("\nMIME").unwrap().0.split_once("Subject:").unwrap().1;
        assert!(subject.is_ascii() && !subject.contains("Bcc"), "{subject}");
        assert!(subject.lines().skip(1).all(|line| line.starts_with(" =?utf-8?B?") && line.len() <= 76), "{subject}");
    }
}
