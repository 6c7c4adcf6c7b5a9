//! `regraft dashboard`: a link that signs the caller in.

use super::{Failure, Format, complain, output, print, read};
use clap::Args;
use regraft_member::client::Client;
use regraft_model::time::Timestamp;
use regraft_wire::admin::v1 as wire;
use serde::Deserialize;
use serde_json::json;
use url::Url;

pub(super) const HELP: &str =
    "The link works once, within five minutes. Its session has your name and role.

In Kubernetes:
  kubectl -n regraft port-forward regraft-0 7301 &
  kubectl -n regraft exec regraft-0 -- regraft dashboard --url http://localhost:7301";

#[derive(Args)]
pub(crate) struct DashboardArgs {
    /// The URL at which your browser reaches the member [default: dashboard.url, or else listen.http]
    #[arg(long, value_parser = address)]
    url: Option<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Link {
    address: String,
    path: String,
    expires_at: Timestamp,
}

pub(super) async fn run(mut client: Client, args: &DashboardArgs) -> Result<(), Failure> {
    let answer = client.sign_in_link(wire::SignInLinkRequest {}).await;
    let link: Link = read::read(&read::document(answer)?)?;
    let address = args.url.as_ref().unwrap_or(&link.address);
    let url = format!("{address}{}", link.path);
    if args.output != Format::Table {
        let document = json!({"url": url, "expiresAt": link.expires_at});
        return print(&output::written(&document, args.output)?);
    }
    // Standard output has only the link, for `xdg-open "$(regraft dashboard)"`.
    complain(
        "Open this link within five minutes. It signs you in to the dashboard, and works only once.\n",
    );
    print(&format!("{url}\n"))
}

fn address(text: &str) -> Result<String, &'static str> {
    let is_root = |url: &Url| matches!(url.scheme(), "http" | "https") && url.path() == "/";
    let url = Url::parse(text).ok().filter(is_root);
    url.map(|it| it.origin().ascii_serialization())
        .ok_or("write it as `http://localhost:7301`, without a path")
}
