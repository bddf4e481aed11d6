//! Validates requests for agent tokens, and packs new tokens as join tokens.
//!
//! Everything that can fail happens before the token is created, so that a rejected request leaves
//! neither a token nor a region behind.

use std::time::Duration;

use url::Url;
use vigilmon_common::join_token::{self, JoinToken, Reachability};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::reject_token;
use vigilmon_proto::v1;

use crate::api::{Admin, ApiError, Enrollment, Result, error, token};

/// The default port of a reverse proxy.
const HTTPS_PORT: u16 = 443;

/// A valid request for an agent token.
pub(super) struct TokenRequest {
    pub(super) region: Region,
    pub(super) agent_name: Option<Name>,
    pub(super) label: String,
    pub(super) ttl: Option<Duration>,
    /// Set if a join token was requested.
    join: Option<Join>,
}

struct Join {
    addresses: Vec<Url>,
    ca: Vec<u8>,
    system_ca: bool,
    warning: String,
}

impl TokenRequest {
    pub(super) async fn validate(
        ctx: &Admin,
        request: &v1::CreateAgentTokenRequest,
    ) -> Result<Self> {
        let mut problems = Problems::none();
        let region = Region::parse(&request.region)
            .map_err(|e| problems.add("region", "is not a valid region name", e.to_string()));
        let agent_name = Some(&request.agent_name)
            .filter(|name| !name.is_empty() && !reject_token("agent_name", name, &mut problems))
            .map(|name| Name::parse(name))
            .transpose()
            .map_err(|e| problems.add("agent_name", "is not a valid agent name", e.to_string()));
        let label = token::label(&request.label, &mut problems);
        let ttl = token::ttl(request.ttl.as_ref(), &mut problems);
        let join = if request.join {
            Join::prepare(ctx, request, &mut problems).await?
        } else {
            if !request.addresses.is_empty() {
                problems.add("addresses", "applies only to join tokens", "set `join`");
            }
            if request.system_ca {
                problems.add("system_ca", "applies only to join tokens", "set `join`");
            }
            None
        };
        let (Ok(region), Ok(agent_name), true) = (region, agent_name, problems.is_empty()) else {
            return Err(problems.into());
        };
        let valid = Self {
            region,
            agent_name,
            label,
            ttl,
            join,
        };
        // Packing can fail only because of the other parts, so any secret reveals the failure.
        valid.join_token(join_token::AGENT_PREFIX)?;
        Ok(valid)
    }

    /// The join token for `secret`, if one was requested.
    pub(super) fn join_token(&self, secret: &str) -> Result<Option<v1::JoinToken>> {
        let Some(join) = &self.join else {
            return Ok(None);
        };
        let token = JoinToken::new(
            join.addresses.clone(),
            self.region.clone(),
            secret.into(),
            join.ca.clone(),
            self.agent_name.clone(),
        );
        let token = token.map_err(cannot_create)?.with_system_ca(join.system_ca);
        Ok(Some(v1::JoinToken {
            secret: token.encode().expose().to_owned(),
            ..join.to_wire()
        }))
    }
}

/// The addresses and the warning that a join token would have by default. This creates no token, so
/// the secret is empty.
pub async fn default_join_addresses(ctx: &Admin, caller_endpoint: &str) -> Result<v1::JoinToken> {
    let request = v1::CreateAgentTokenRequest {
        caller_endpoint: caller_endpoint.to_owned(),
        ..Default::default()
    };
    let join = Join::prepare(ctx, &request, &mut Problems::none()).await?;
    Ok(join.as_ref().map(Join::to_wire).unwrap_or_default())
}

impl Join {
    /// Without the secret.
    fn to_wire(&self) -> v1::JoinToken {
        let shown = |url: &Url| format!("https://{}", vigilmon_common::proxy::authority(url));
        v1::JoinToken {
            secret: String::new(),
            addresses: self.addresses.iter().map(shown).collect(),
            warning: self.warning.clone(),
            system_ca: self.system_ca,
        }
    }

    /// Returns `None` after adding invalid addresses to `problems`.
    async fn prepare(
        ctx: &Admin,
        request: &v1::CreateAgentTokenRequest,
        problems: &mut Problems,
    ) -> Result<Option<Self>> {
        let enrollment = ctx.server_info().enrollment.as_ref();
        let Enrollment { listen, ca } = enrollment
            .ok_or_else(|| cannot_create("ca.pem does not contain the certificate for ca.key"))?;
        let default_port = if request.system_ca {
            HTTPS_PORT
        } else {
            listen.port()
        };
        let requested =
            match join_token::parse_addresses(&request.addresses, default_port, "addresses") {
                Ok(requested) => requested,
                Err(invalid) => {
                    problems.extend(invalid);
                    return Ok(None);
                }
            };
        if request.system_ca {
            if requested.is_empty() {
                let remedy = "specify the proxy's address, such as monitor.example.org:443";
                problems.add(
                    "addresses",
                    "is required to connect through a proxy",
                    remedy,
                );
                return Ok(None);
            }
            // A loopback listener needs no warning, because the proxy may run on the same host.
            return Ok(Some(Self {
                addresses: requested,
                ca: ca.clone(),
                system_ca: true,
                warning: String::new(),
            }));
        }
        let mut coordinators = ctx.coordinators().await?;
        // An offline coordinator is still included, because it may only be restarting.
        coordinators.sort_by_key(|one| one.is_gone());
        let advertised = coordinators.into_iter();
        let public_url = Url::parse(ctx.public_url()).ok();
        let public_host = public_url.as_ref().and_then(Url::host_str);
        let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
        let reachability = Reachability {
            listen: *listen,
            caller_endpoint: request.caller_endpoint.clone(),
            public_host: public_host.unwrap_or_default().to_owned(),
            advertised: advertised.map(|one| one.member.identity.address).collect(),
            interfaces: interfaces
                .iter()
                .map(|i| (i.name.clone(), i.ip()))
                .collect(),
        };
        let are_defaults = requested.is_empty();
        let addresses = match are_defaults {
            true => reachability.default_addresses(),
            false => requested,
        };
        let warning = reachability.warning(&addresses, are_defaults);
        Ok(Some(Self {
            addresses,
            ca: ca.clone(),
            system_ca: false,
            warning: warning.unwrap_or_default(),
        }))
    }
}

fn cannot_create(cause: impl std::fmt::Display) -> ApiError {
    let message =
        format!("cannot create a join token: {cause}; create a plain agent token instead");
    error::rejected(message, "")
}
