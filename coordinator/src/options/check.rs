//! Merges and validates the settings. A flag overrides the config file, which overrides the
//! default.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use vigilmon_common::decide::Constants;
use vigilmon_common::name::{self, Region};
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::redact::{Secret, reject_token};
use vigilmon_common::storage::disk::MinFree;
use vigilmon_common::{duration, public_url, scalar};
use vigilmon_engine::smtp::{CaCertificates, Hello, Smtp};
use vigilmon_runtime::settings::{Settings, Sourced, all_over};
use vigilmon_runtime::telemetry::{self, Format};
use vigilmon_runtime::{files, networks, proxy};
use vigilmon_store::postgres::DatabaseUrl;
use vigilmon_store::provision;
use vigilmon_store::tls::Certificate;

use super::{
    DATA_DEFAULT, DaemonFlags, DeadMansSwitch, FILTER_DEFAULT, Flags, GRPC_DEFAULT, HTTP_DEFAULT,
    Logging, Options, StorageFlags, oidc, parse,
};

/// The maximum number of shard owners, which is the number of shards.
const OWNERS_MAX: usize = 64;
/// The same as in the hosted Vigilmon API.
const API_RATE_DEFAULT: &str = "60";
const FLAP_HOLD_MAX: Duration = Duration::from_secs(24 * 3600);

type Checked = (Options, Logging);

/// Validates the settings and, before a start, the token files that they refer to.
pub(super) fn check(
    daemon: &DaemonFlags,
    storage: &StorageFlags,
    file: Settings,
    is_running: bool,
) -> Result<Checked, Problems> {
    let (checked, mut problems) = settings(daemon, storage, file);
    if is_running {
        return problems.or(checked);
    }
    let options = &checked.0;
    for (flag, path) in [
        ("--data", Some(&options.data)),
        ("--keys", options.keys.as_ref()),
    ] {
        if let Some(path) = path {
            reject_token(flag, &path.to_string_lossy(), &mut problems);
        }
    }
    if let Some(directory) = &options.provision {
        let keys = options.keys.as_ref().unwrap_or(&options.data);
        let (_, invalid) = provision::read(directory, keys);
        problems.extend(invalid);
    }
    problems.or(checked)
}

/// Validates all settings. Problems with the file itself come last.
fn settings(
    daemon: &DaemonFlags,
    storage: &StorageFlags,
    mut file: Settings,
) -> (Checked, Problems) {
    let flags = &daemon.flags;
    let mut problems = Problems::none();
    let data = file.path_under("--data", &flags.data, "data_dir");
    let http = file.text_under("--http", &flags.http, "http.listen");
    let http = parse::address(&or_default("--http", http, HTTP_DEFAULT), &mut problems);
    let grpc = file.text_under("--grpc", &flags.grpc, "grpc.listen");
    let grpc = parse::address(&or_default("--grpc", grpc, GRPC_DEFAULT), &mut problems);
    let names = file.texts("grpc.names");
    let names = all_over("--grpc-names", &flags.grpc_names, names);
    let grpc_names = parse::server_names(&names, &mut problems);
    let metrics = file.text_under("--metrics", &daemon.metrics, "metrics.listen");
    let metrics = metrics.map(|setting| parse::address(&setting, &mut problems));
    let public_url = file.text_under("--public-url", &flags.public_url, "public_url");
    let public_url =
        public_url.and_then(|url| public_url::parse(&url.value, &url.place, &mut problems));
    let (regions, display_names) = regions(&daemon.regions, &mut file, &mut problems);
    let allow = file.texts("addresses.allow");
    let allow = all_over("--allow-net", &flags.allow_net, allow);
    let allow_net = networks::parse(&allow, &mut problems);
    let mut proxy = proxy::read(&flags.proxy, &flags.no_proxy, &mut file, &mut problems);
    let remote_dns = file
        .boolean("proxy.remote_dns")
        .map(|setting| setting.value);
    proxy.remote_dns = flags.proxy_remote_dns.or(remote_dns).unwrap_or(false);
    let ca_file = file.path_under(
        "--channel-ca-file",
        &flags.channel_ca_file,
        "channels.ca_file",
    );
    let channel_authorities =
        ca_file.and_then(|it| read_authorities(it, "receiver", &mut problems));
    let http_files = [&daemon.http_tls_cert_file, &daemon.http_tls_key_file];
    let http_certificate = certificate("http", http_files, &mut file, &mut problems);
    let grpc_files = [&daemon.grpc_tls_cert_file, &daemon.grpc_tls_key_file];
    let grpc_certificate = certificate("grpc", grpc_files, &mut file, &mut problems);
    let reflection = file.boolean("grpc.reflection").map(|setting| setting.value);
    let problems_before_smtp = problems.as_slice().len();
    let smtp = smtp(daemon, &mut file, &mut problems);
    let lacks_smtp = smtp.is_none() && problems.as_slice().len() == problems_before_smtp;
    let hello = file.text_under("--smtp-hello", &flags.smtp_hello, "smtp.hello");
    let smtp_hello = hello.and_then(|it| relay_hello(it, &mut problems));
    let ca_file = file.path_under("--smtp-ca-file", &flags.smtp_ca_file, "smtp.ca_file");
    let smtp_authorities = ca_file
        .and_then(|it| read_authorities(it, "SMTP server", &mut problems))
        .unwrap_or_default();
    let smtp = smtp.map(|it| {
        it.greet_as(smtp_hello.clone())
            .trust(smtp_authorities.clone())
    });
    let sign_up = sign_up(flags, lacks_smtp, &mut file, &mut problems);
    let oidc = oidc::check(&flags.oidc, &mut file, &mut problems);
    let store = store(flags, &mut file).map_err(|found| problems.extend(found));
    let keys = file.path_under("--keys", &flags.keys, "keys_dir");
    let provision = file.path_under("--provision", &flags.provision, "provision_dir");
    let advertise = file.text_under("--advertise", &flags.advertise, "grpc.advertise");
    let advertise = advertise.map(|setting| parse::host_and_port(&setting, &mut problems));
    let alive = alive(flags, &mut file).map_err(|found| problems.extend(found));
    let hold = file.text_under("--flap-hold", &flags.flap_hold, "decisions.flap_hold");
    let hold = hold.and_then(|setting| flap_hold(setting, &mut problems));
    let api_rate = api_rate(flags, &mut file, &mut problems);
    let min_free_space = min_free_space(flags, &mut file, &mut problems);
    let store_alert_after = store_alert_after(flags, &mut file, &mut problems);
    let retention = storage.retention(&mut file, &mut problems);
    let auto_backups = storage.auto_backups(&mut file);
    on_damage(&mut file, &mut problems);
    let logging = logging(daemon, &mut file, &mut problems);
    let owners = owners(flags.owners, &mut problems);
    problems.extend(file.finish());
    let options = Options {
        data: data.map_or_else(|| PathBuf::from(DATA_DEFAULT), |setting| setting.value),
        store: store.unwrap_or_default(),
        keys: keys.map(|setting| setting.value),
        provision: provision.map(|setting| setting.value),
        allow_missing_history: flags.allow_missing_history,
        recover: storage.recover,
        auto_backups,
        retention,
        has_default_min_free: min_free_space.is_none(),
        min_free_space: min_free_space.unwrap_or_default(),
        store_alert_after,
        advertise,
        http,
        grpc,
        grpc_names,
        metrics,
        public_url,
        http_certificate,
        grpc_certificate,
        reflection: daemon.reflection.or(reflection).unwrap_or(true),
        regions,
        display_names,
        allow_net,
        proxy,
        channel_authorities: channel_authorities.unwrap_or_default(),
        no_templates: storage.no_templates,
        smtp,
        smtp_hello,
        smtp_authorities,
        sign_up: sign_up.unwrap_or(false),
        locks_sign_up: sign_up.is_some(),
        oidc,
        alive: alive.unwrap_or_default(),
        flap_hold: hold.unwrap_or(Constants::default().flap_hold),
        api_rate,
        owners,
    };
    ((options, logging), problems)
}

fn flap_hold(
    Sourced { value, place }: Sourced<String>,
    problems: &mut Problems,
) -> Option<Duration> {
    let message = match duration::parse(&value) {
        Ok(hold) if hold <= FLAP_HOLD_MAX => return Some(hold),
        Ok(_) => format!("`{value}` is longer than 24h"),
        Err(_) => format!("`{value}` is not a valid duration"),
    };
    problems.add(place, message, "use 0s to 24h, such as 20m");
    None
}

fn api_rate(flags: &Flags, file: &mut Settings, problems: &mut Problems) -> Option<NonZeroU32> {
    let in_file = file.number("api.rate");
    let flag = flags.api_rate.clone();
    let setting = flag
        .map(|rate| Sourced::flag("--api-rate", rate))
        .or(in_file);
    let Sourced { value, place } = or_default("--api-rate", setting, API_RATE_DEFAULT);
    let rate = scalar::count(&value);
    if rate.is_none() {
        let remedy = "use the number of requests per minute, such as 600, or 0 for no limit";
        problems.add(place, format!("`{value}` is not a valid rate"), remedy);
    }
    NonZeroU32::new(rate?)
}

fn min_free_space(flags: &Flags, file: &mut Settings, problems: &mut Problems) -> Option<MinFree> {
    let setting = file.text_under(
        "--min-free-space",
        &flags.min_free_space,
        "store.min_free_space",
    );
    let Sourced { value, place } = setting?;
    let parsed = value.parse::<MinFree>().map_err(|error| {
        let message = format!("`{value}` is not a valid amount");
        problems.add(place, message, error.to_string());
    });
    parsed.ok()
}

fn store_alert_after(flags: &Flags, file: &mut Settings, problems: &mut Problems) -> Duration {
    let flag = "--store-alert-after";
    let setting = file.text_under(flag, &flags.store_alert_after, "store.alert_after");
    let Sourced { value, place } = or_default(flag, setting, "1m");
    let delay = duration::parse(&value).unwrap_or_default();
    // A shorter delay would report an ordinary failover.
    if !(10..=86_400).contains(&delay.as_secs()) {
        let message = format!("`{value}` is not a valid delay");
        problems.add(place, message, "use 10s to 1d, such as 1m");
    }
    delay
}

fn owners(setting: Option<usize>, problems: &mut Problems) -> usize {
    let owners = setting.unwrap_or(1);
    if !(1..=OWNERS_MAX).contains(&owners) {
        let remedy = format!("use 1 to {OWNERS_MAX}");
        problems.add("--owners", format!("{owners} is out of range"), remedy);
    }
    owners
}

fn or_default(flag: &str, setting: Option<Sourced<String>>, default: &str) -> Sourced<String> {
    setting.unwrap_or_else(|| Sourced::flag(flag, default.to_owned()))
}

fn logging(daemon: &DaemonFlags, file: &mut Settings, problems: &mut Problems) -> Logging {
    let flags = &daemon.flags;
    let filter = file.text_under("--log-filter", &flags.log_filter, "log.filter");
    let filter = or_default("--log-filter", filter, FILTER_DEFAULT);
    if let Err(error) = telemetry::check(&filter.value) {
        problems.add(filter.place, error.to_string(), "");
    }
    let format = file.text_under("--log-format", &flags.log_format, "log.format");
    let format = format.map(|setting| parse::format(&setting, problems));
    Logging {
        filter: filter.value,
        format: format.unwrap_or(Format::Text),
    }
}

/// The regions and their display names. The flag replaces the file's list, but the file's display
/// names still apply.
fn regions(
    input: &[String],
    file: &mut Settings,
    problems: &mut Problems,
) -> (Vec<Region>, Vec<(Region, String)>) {
    let mut texts = Vec::new();
    let mut names = Vec::new();
    for section in file.each("regions") {
        let shown = file.text(&format!("{section}.display_name"));
        let shown = shown.and_then(|input| display_name(input, problems));
        match file.text(&format!("{section}.name")) {
            Some(name) => {
                names.extend(Region::parse(&name.value).ok().zip(shown));
                texts.push(name);
            }
            None => {
                let remedy = "add a line such as name = \"eu-west\" to this section";
                problems.add(file.head(&section), "the region has no name", remedy);
            }
        }
    }
    let in_file = parse::regions(&texts, problems);
    if input.is_empty() {
        return (in_file, names);
    }
    let regions = parse::regions(&all_over("--regions", input, Vec::new()), problems);
    names.retain(|(region, _)| regions.contains(region));
    (regions, names)
}

fn display_name(setting: Sourced<String>, problems: &mut Problems) -> Option<String> {
    match name::display_name(&setting.value) {
        Ok(name) => Some(name),
        Err(error) => {
            let message = format!("`{}` is not a valid display name", setting.value);
            problems.add(setting.place, message, error.to_string());
            None
        }
    }
}

fn certificate(
    server: &str,
    flags: [&Option<PathBuf>; 2],
    file: &mut Settings,
    problems: &mut Problems,
) -> Option<Certificate> {
    let [cert, key] = ["cert", "key"].map(|part| {
        let flag = format!("--{server}-tls-{part}-file");
        let setting = flags[usize::from(part == "key")];
        file.path_under(&flag, setting, &format!("{server}.tls_{part}_file"))
    });
    match (cert, key) {
        (None, None) => None,
        (Some(cert), Some(key)) => match Certificate::read(&cert.value, &key.value) {
            Ok(certificate) => Some(certificate),
            Err(error) => {
                let place = if error.is_of_key() {
                    key.place
                } else {
                    cert.place
                };
                problems.add(place, error.to_string(), error.remedy());
                None
            }
        },
        (Some(cert), None) => {
            problems.add(
                cert.place,
                "the certificate has no private key",
                "also specify the key file",
            );
            None
        }
        (None, Some(key)) => {
            problems.add(
                key.place,
                "the private key has no certificate",
                "also specify the certificate file",
            );
            None
        }
    }
}

fn smtp(daemon: &DaemonFlags, file: &mut Settings, problems: &mut Problems) -> Option<Smtp> {
    let flags = &daemon.flags;
    let from = file.text_under("--smtp-from", &flags.smtp_from, "smtp.from");
    let setting = ("--smtp-url", &flags.smtp_url, &daemon.smtp_url_file);
    let url = match secret_url("smtp", "SMTP server", setting, file) {
        Ok(Some((url, _))) => url,
        Err(found) => {
            problems.extend(found);
            return None;
        }
        Ok(None) => {
            if let Some(from) = from {
                let remedy = "also specify the SMTP server URL, or remove this setting; for a \
                    stored server, run `vigilmon settings set --smtp-from ADDRESS`";
                problems.add(from.place, "requires an SMTP server", remedy);
            }
            return None;
        }
    };
    let sender = from.as_ref().map(|from| from.value.as_str());
    match Smtp::parse(&Secret::new(url.value), sender.unwrap_or_default()) {
        Ok(smtp) => Some(smtp),
        Err(found) => {
            let sender_source = from.map_or_else(|| "--smtp-from".to_owned(), |from| from.place);
            for Problem {
                field,
                message,
                remedy,
                ..
            } in found.as_slice()
            {
                let is_url_problem = field == vigilmon_engine::smtp::URL_FIELD;
                let place = if is_url_problem {
                    &url.place
                } else {
                    &sender_source
                };
                problems.add(place.as_str(), message.as_str(), remedy.as_str());
            }
            None
        }
    }
}

fn sign_up(
    flags: &Flags,
    lacks_smtp: bool,
    file: &mut Settings,
    problems: &mut Problems,
) -> Option<bool> {
    let in_file = file.boolean("accounts.sign_up");
    let flag = flags.sign_up.map(|value| Sourced::flag("--sign-up", value));
    let Sourced { value, place } = flag.or(in_file)?;
    if value && lacks_smtp {
        problems.add(
            place,
            "requires an SMTP server to verify email addresses",
            "also specify --smtp-url and --smtp-from; to use a stored server, remove this setting \
             and run `vigilmon settings set --sign-up true`",
        );
    }
    Some(value)
}

fn relay_hello(setting: Sourced<String>, problems: &mut Problems) -> Option<Hello> {
    match Hello::parse(&setting.value) {
        Some(hello) => Some(hello),
        None => {
            let message = format!("`{}` is not a valid hostname", setting.value);
            let remedy =
                "use a hostname such as vigilmon.example.org, or an address such as [192.0.2.1]";
            problems.add(setting.place, message, remedy);
            None
        }
    }
}

fn read_authorities(
    setting: Sourced<PathBuf>,
    server: &str,
    problems: &mut Problems,
) -> Option<CaCertificates> {
    match CaCertificates::read(&setting.value) {
        Ok(authorities) => Some(authorities),
        Err(why) => {
            let remedy =
                format!("specify the PEM file of the CA that signed the {server}'s certificate");
            problems.add(setting.place, why, remedy);
            None
        }
    }
}

/// A URL, and the file that contains it if there is one.
type SecretUrl = (Sourced<String>, Option<PathBuf>);

fn store(flags: &Flags, file: &mut Settings) -> Result<Option<DatabaseUrl>, Problems> {
    let url = secret_url(
        "store",
        "database",
        ("--store", &flags.store, &flags.store_file),
        file,
    )?;
    url.map(|(url, path)| Ok(DatabaseUrl::parse(&url.value, &url.place)?.with_file(path)))
        .transpose()
}

fn alive(flags: &Flags, file: &mut Settings) -> Result<Option<DeadMansSwitch>, Problems> {
    let every = file.text_under("--alive-every", &flags.alive_every, "alive.every");
    let url = secret_url(
        "alive",
        "alive",
        ("--alive-url", &flags.alive_url, &flags.alive_url_file),
        file,
    )?;
    let mut problems = Problems::none();
    let Some((url, _)) = url else {
        if let Some(every) = every {
            problems.add(
                every.place,
                "requires an alive URL",
                "also specify --alive-url, or remove this setting",
            );
        }
        return problems.or(None);
    };
    if !url::Url::parse(&url.value).is_ok_and(|url| ["http", "https"].contains(&url.scheme())) {
        problems.add(
            url.place,
            "is not a valid HTTP URL",
            "use a URL that starts with https:// or http://",
        );
    }
    let setting = or_default("--alive-every", every, "1m");
    let every = duration::parse(&setting.value).unwrap_or_default();
    if !(1..=86_400).contains(&every.as_secs()) {
        problems.add(
            setting.place,
            format!("`{}` is not a valid interval", setting.value),
            "use 1s to 1d, such as 1m",
        );
    }
    problems.or(Some(DeadMansSwitch {
        url: Secret::new(url.value),
        every,
    }))
}

/// Reads a URL that may contain a password, from `flag`, its `-file` variant, or the section's
/// `url` or `url_file`.
fn secret_url(
    section: &str,
    of: &str,
    (flag, url, url_file): (&str, &Option<String>, &Option<PathBuf>),
    file: &mut Settings,
) -> Result<Option<SecretUrl>, Problems> {
    let in_file = (
        file.text(&format!("{section}.url")),
        file.path(&format!("{section}.url_file")),
    );
    let url = url.clone().map(|url| Sourced::flag(flag, url));
    let url_file = url_file
        .clone()
        .map(|path| Sourced::flag(&format!("{flag}-file"), path));
    // Either flag overrides both keys of the config file.
    let setting = match (url, url_file) {
        (None, None) => in_file,
        setting => setting,
    };
    let mut problems = Problems::none();
    match setting {
        (url, None) => return Ok(url.map(|it| (it, None))),
        (Some(url), Some(path)) => problems.add(
            url.place,
            format!("conflicts with {}", path.place),
            "specify only one of them",
        ),
        (None, Some(Sourced { value: path, place })) => match files::value(&path) {
            Ok(value) => return Ok(Some((Sourced { value, place }, Some(path)))),
            Err(error) => {
                let message = match path.to_string_lossy() {
                    // Do not repeat the value, which may contain a password.
                    text if text.contains("://") => "is a URL, not a file".to_owned(),
                    text => format!("cannot read {text}: {error}"),
                };
                problems.add(
                    place,
                    message,
                    format!("specify a file that contains the {of} URL"),
                );
            }
        },
    }
    Err(problems)
}

fn on_damage(file: &mut Settings, problems: &mut Problems) {
    if let Some(setting) = file.text("store.on_damage")
        && setting.value != "stop"
    {
        let message = format!("unknown value `{}`", setting.value);
        problems.add(
            setting.place,
            message,
            "use stop, which aborts startup if a store is corrupt",
        );
    }
}
