//! The messages of an update: conditions on the records that were read, and the changes.
//!
//! # Source
//! RFC 2136, sections 2.4 (conditions) and 2.5 (changes).

use std::collections::BTreeSet;
use std::net::IpAddr;

use hickory_proto::op::{Message, OpCode, Query, UpdateMessage};
use hickory_proto::rr::rdata::{A, AAAA, CNAME};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use understudy_clients::dns::Resolution;

const TYPES: [RecordType; 3] = [RecordType::A, RecordType::AAAA, RecordType::CNAME];

/// The records of one name: addresses, or an alias.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Records {
    Addresses(BTreeSet<IpAddr>),
    Alias(Name),
}

impl Records {
    /// Those of the name itself: the addresses of an alias belong to its target.
    pub(super) fn of(found: &Resolution) -> Self {
        found.alias.clone().map_or_else(|| Self::Addresses(found.addresses.clone()), Self::Alias)
    }

    fn of_type(&self, kind: RecordType) -> Vec<RData> {
        let all = match self {
            Self::Alias(target) => vec![RData::CNAME(CNAME(target.clone()))],
            Self::Addresses(addresses) => addresses.iter().map(|address| data_of(*address)).collect(),
        };
        all.into_iter().filter(|data| data.record_type() == kind).collect()
    }
}

impl std::fmt::Display for Records {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.clone() {
            Self::Addresses(addresses) => Resolution { addresses, ..Resolution::default() }.fmt(f),
            Self::Alias(target) => Resolution { alias: Some(target), ..Resolution::default() }.fmt(f),
        }
    }
}

/// The switch of one name.
pub(super) struct Change<'a> {
    pub(super) zone: &'a Name,
    pub(super) name: &'a Name,
    /// The owner of the records in `before`: the name itself, or the wildcard that covers it.
    pub(super) owner: Name,
    pub(super) before: Records,
    pub(super) to: &'a Records,
}

impl Change<'_> {
    /// Whether the name has no records of its own.
    pub(super) fn is_by_wildcard(&self) -> bool {
        self.owner != *self.name
    }

    /// An update that changes nothing, and is refused unless the zone still has exactly what was read.
    pub(super) fn conditional(&self) -> Message {
        let mut message = Message::query();
        message.metadata.op_code = OpCode::Update;
        message.metadata.recursion_desired = false;
        message.add_zone(Query::query(self.zone.clone(), RecordType::SOA));
        if self.is_by_wildcard() {
            message.add_pre_requisite(whole_set(self.name, RecordType::ANY, DNSClass::NONE));
        }
        for kind in TYPES {
            let before = self.before.of_type(kind);
            // An alias excludes addresses, and addresses exclude an alias.
            if before.is_empty() && kind != RecordType::CNAME && matches!(self.before, Records::Addresses(_)) {
                message.add_pre_requisite(whole_set(&self.owner, kind, DNSClass::NONE));
            }
            message.add_pre_requisites(records(&self.owner, 0, before));
        }
        message
    }

    /// Deletes records that the name does not have, one of each type that the switch writes, which needs the same
    /// permissions. It has the prerequisites of the switch, because it would empty a name that was switched meanwhile.
    ///
    /// # Source
    /// RFC 2136, section 3.4.2.4: a record that does not exist is deleted without an effect or an error.
    pub(super) fn harmless(&self) -> Message {
        let mut message = self.conditional();
        for kind in self.changed_types() {
            let before = self.before.of_type(kind);
            let mut absent = self.to.of_type(kind).into_iter().chain([unused(kind)]);
            for mut record in records(self.name, 0, absent.find(|data| !before.contains(data))) {
                record.dns_class = DNSClass::NONE;
                message.add_update(record);
            }
        }
        message
    }

    /// If the zone still has what was read, gives the name the new records. A wildcard is never changed.
    pub(super) fn switch(&self, ttl_seconds: u32) -> Message {
        let mut message = self.conditional();
        // All deletions come first: a server ignores a CNAME beside an address, and an address beside a CNAME.
        for kind in self.changed_types().filter(|kind| !self.own(*kind).is_empty()) {
            message.add_update(whole_set(self.name, kind, DNSClass::ANY));
        }
        for kind in self.changed_types() {
            message.add_updates(records(self.name, ttl_seconds, self.to.of_type(kind)));
        }
        message
    }

    fn changed_types(&self) -> impl Iterator<Item = RecordType> {
        TYPES.into_iter().filter(|kind| self.own(*kind) != self.to.of_type(*kind))
    }

    fn own(&self, kind: RecordType) -> Vec<RData> {
        if self.is_by_wildcard() { Vec::new() } else { self.before.of_type(kind) }
    }
}

fn data_of(address: IpAddr) -> RData {
    match address {
        IpAddr::V4(address) => RData::A(A(address)),
        IpAddr::V6(address) => RData::AAAA(AAAA(address)),
    }
}

/// A value that no working record has.
fn unused(kind: RecordType) -> RData {
    match kind {
        RecordType::A => data_of([0u8; 4].into()),
        RecordType::AAAA => data_of([0u16; 8].into()),
        _ => RData::CNAME(CNAME(Name::root())),
    }
}

fn records(name: &Name, ttl_seconds: u32, all: impl IntoIterator<Item = RData>) -> Vec<Record> {
    all.into_iter().map(|data| Record::from_rdata(name.clone(), ttl_seconds, data)).collect()
}

/// Every record of a type: class NONE requires that there is none, class ANY deletes all.
fn whole_set(name: &Name, kind: RecordType, class: DNSClass) -> Record {
    let mut record = Record::update0(name.clone(), 0, kind);
    record.dns_class = class;
    record
}
