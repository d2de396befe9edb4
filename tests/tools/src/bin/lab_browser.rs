//! Opens the link of an approval request in the lab. See [`understudy_tests::on_call`].

use clap::Parser;
use understudy_tests::on_call::Person;

#[derive(Parser)]
struct Arguments {
    person: Person,
    link: String,
    token: String,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Arguments { person, link, token } = Arguments::parse();
    person.opens(&link, &token).await
}
