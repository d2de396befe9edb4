//! Maps connection errors to readings.
//!
//! In: an error of a socket, of TLS or of HTTP. Out: a [`Fault`] with its reading. Only errors that the *target* causes
//! are Down; errors that may be on our side are Unknown (S4). Used by every probe that connects.
//!
//! | error | reading |
//! |---|---|
//! | `ECONNREFUSED` | Down(Refused) |
//! | `ECONNRESET`, `ECONNABORTED`, `EPIPE`, end of stream before the answer is complete, also within the TLS handshake | Down(Reset) |
//! | `ETIMEDOUT` of the kernel, no connection within its timeout | Down(TimedOut) |
//! | `ENETUNREACH`, `EHOSTUNREACH`, `ENETDOWN`, `EHOSTDOWN`; `EACCES` and `EPERM`, which come from our own packet filter | Unknown(Unreachable) |
//! | `EMFILE`, `ENFILE`, `ENOBUFS`, `ENOMEM`, `EAGAIN`, `EADDRNOTAVAIL` (no port left) | Unknown(LocalFault) |
//! | TLS: certificate, protocol, alert | Unknown(Tls) |
//! | the name cannot be resolved, or not in time | Unknown(LocalDns) |
//! | head of the answer too large or with too many headers, body too large | Unknown(TooLarge) |
//! | not HTTP | Unknown(Unparsable) |
//! | anything else | Unknown(Unmapped) |

use std::error::Error;
use std::io::{self, ErrorKind};

use rustix::io::Errno;
use understudy_clients::text::cause;
use understudy_clients::tls::{RootsIn, explained};
use understudy_core::{Reading, Reason};

use crate::measurement::Measurement;

/// hyper's own message; the method that detects this exists only if its server is compiled in.
const HEAD_TOO_LARGE: &str = "message head is too large";

/// An exchange without a complete answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    /// How far it got.
    pub(crate) stage: Stage,
    pub(crate) reading: Reading,
    pub(crate) detail: String,
}

/// How far an exchange got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Resolving the name.
    Resolve,
    /// Connecting.
    Connect,
    /// The TLS handshake.
    Tls,
    /// Waiting for the head of the answer.
    Head,
    /// Reading the body.
    Body,
}

impl Fault {
    /// A fault that reads as `reading`.
    pub(crate) fn new(stage: Stage, reading: Reading, detail: impl Into<String>) -> Self {
        Self { stage, reading, detail: detail.into() }
    }

    /// A socket error.
    pub(crate) fn io(stage: Stage, error: &io::Error) -> Self {
        Self::new(stage, of_io(error), error.to_string())
    }

    /// An error in the TLS handshake. It may wrap a socket error, or be wrapped by one.
    pub(crate) fn tls(error: &io::Error, roots: RootsIn) -> Self {
        Self::new(Stage::Tls, of_io_after_tls(error), explained(format!("TLS handshake: {error}"), error, roots))
    }

    /// An HTTP error.
    pub(crate) fn http(stage: Stage, error: &hyper::Error) -> Self {
        let reading = if error.is_parse() && error.to_string() == HEAD_TOO_LARGE {
            Reading::Unknown(Reason::TooLarge)
        } else if error.is_parse() {
            Reading::Unknown(Reason::Unparsable)
        } else if let Some(io) = cause::<io::Error>(error) {
            of_io_after_tls(io)
        } else if error.is_incomplete_message() || error.is_canceled() || error.is_closed() {
            Reading::Down(Reason::Reset)
        } else {
            Reading::Unknown(Reason::Unmapped)
        };
        Self::new(stage, reading, in_words(error))
    }
}

impl From<Fault> for Measurement {
    fn from(fault: Fault) -> Measurement {
        Measurement::of(fault.reading, fault.detail)
    }
}

/// What an error of a socket means.
pub(crate) fn of_io(error: &io::Error) -> Reading {
    // Errors that only have a number.
    match error.raw_os_error().map(Errno::from_raw_os_error) {
        Some(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM | Errno::AGAIN | Errno::ADDRNOTAVAIL) => {
            return Reading::Unknown(Reason::LocalFault);
        }
        Some(Errno::HOSTDOWN | Errno::ACCESS | Errno::PERM) => return Reading::Unknown(Reason::Unreachable),
        _ => {}
    }
    match error.kind() {
        ErrorKind::ConnectionRefused => Reading::Down(Reason::Refused),
        ErrorKind::ConnectionReset
        | ErrorKind::ConnectionAborted
        | ErrorKind::BrokenPipe
        | ErrorKind::NotConnected
        | ErrorKind::UnexpectedEof => Reading::Down(Reason::Reset),
        ErrorKind::TimedOut => Reading::Down(Reason::TimedOut),
        ErrorKind::NetworkUnreachable | ErrorKind::HostUnreachable | ErrorKind::NetworkDown => {
            Reading::Unknown(Reason::Unreachable)
        }
        _ => Reading::Unknown(Reason::Unmapped),
    }
}

/// rustls reports its errors through the stream: those of the handshake, and broken records after it.
fn of_io_after_tls(error: &io::Error) -> Reading {
    match error.get_ref() {
        Some(inner) if inner.is::<rustls::Error>() => Reading::Unknown(Reason::Tls),
        _ => of_io(error),
    }
}

fn in_words(error: &hyper::Error) -> String {
    match error.source() {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_of_a_socket_has_its_reading() {
        use Reading::{Down, Unknown};
        let table = [
            (Errno::CONNREFUSED, Down(Reason::Refused)),
            (Errno::CONNRESET, Down(Reason::Reset)),
            (Errno::CONNABORTED, Down(Reason::Reset)),
            (Errno::PIPE, Down(Reason::Reset)),
            (Errno::NOTCONN, Down(Reason::Reset)),
            (Errno::TIMEDOUT, Down(Reason::TimedOut)),
            (Errno::NETUNREACH, Unknown(Reason::Unreachable)),
            (Errno::HOSTUNREACH, Unknown(Reason::Unreachable)),
            (Errno::NETDOWN, Unknown(Reason::Unreachable)),
            (Errno::HOSTDOWN, Unknown(Reason::Unreachable)),
            (Errno::ACCESS, Unknown(Reason::Unreachable)),
            (Errno::PERM, Unknown(Reason::Unreachable)),
            (Errno::MFILE, Unknown(Reason::LocalFault)),
            (Errno::NFILE, Unknown(Reason::LocalFault)),
            (Errno::NOBUFS, Unknown(Reason::LocalFault)),
            (Errno::NOMEM, Unknown(Reason::LocalFault)),
            (Errno::AGAIN, Unknown(Reason::LocalFault)),
            (Errno::ADDRNOTAVAIL, Unknown(Reason::LocalFault)),
            (Errno::AFNOSUPPORT, Unknown(Reason::Unmapped)),
            (Errno::INVAL, Unknown(Reason::Unmapped)),
        ];

        for (errno, reading) in table {
            assert_eq!(of_io(&io::Error::from_raw_os_error(errno.raw_os_error())), reading, "{errno}");
        }
        assert_eq!(of_io(&ErrorKind::UnexpectedEof.into()), Down(Reason::Reset));
    }

    #[test]
    fn a_tls_error_is_distinguished_from_an_error_of_its_socket() {
        let alert = io::Error::new(ErrorKind::InvalidData, rustls::Error::DecryptError);
        let reset = io::Error::from(ErrorKind::ConnectionReset);

        assert_eq!(Fault::tls(&alert, RootsIn::Settings).reading, Reading::Unknown(Reason::Tls));
        assert_eq!(Fault::tls(&reset, RootsIn::Settings).reading, Reading::Down(Reason::Reset));
        assert_eq!(of_io_after_tls(&alert), Reading::Unknown(Reason::Tls));
        assert_eq!(of_io_after_tls(&reset), Reading::Down(Reason::Reset));
    }
}
