//! Status pages from the command line, from files and from backups.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

use crate::operations::backups::restore;

const SVG: &str = "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 1 1\"/>";

/// A coordinator with two monitors of a site, and a heartbeat.
fn start() -> (Up, Cli, Target) {
    let up = Up::start(&Options::new().args(&["--regions", "us-east"]));
    let (cli, site) = (up.cli(), Target::start());
    for name in ["api", "shop"] {
        cli.ok(&["monitor", "add", name, "--http", &site.url()]);
    }
    cli.ok(&["heartbeat", "add", "nightly", "--every", "25h"]);
    fs::write(up.directory().join("logo.svg"), SVG).unwrap();
    (up, cli, site)
}

/// A page's JSON without the fields that differ between coordinators.
fn portable_fields(cli: &Cli, name: &str) -> Value {
    let mut page = cli.json(&["status-page", "show", name]);
    for field in ["id", "url", "created_at", "etag"] {
        let removed = page.as_object_mut().unwrap().remove(field);
        assert!(removed.is_some_and(|value| value.is_string()), "{field}");
    }
    page
}

#[test]
fn a_page_is_created_edited_and_removed_with_flags() {
    let (up, cli, _site) = start();
    let add = |more: &[&str]| {
        let add = words("status-page add acme --title Acme --monitors");
        cli.run(&[&add[..], more].concat())
    };
    let rejected = add(&[
        "api,ghost,Core/spectre=Ghost",
        "--logo",
        "none.png",
        "--accent",
        "red",
    ]);
    assert_eq!(
        (rejected.code, rejected.out.as_str()),
        (1, ""),
        "{rejected:#?}"
    );
    for message in [
        "--monitors: monitor or heartbeat `ghost` does not exist",
        "--monitors: monitor or heartbeat `spectre` does not exist",
        "--logo: none.png cannot be read",
        "--accent: `red` is not a valid color",
    ] {
        assert!(rejected.err.contains(message), "{message}: {rejected:#?}");
    }

    let shown = "Core/api=Public API,Core/shop,nightly";
    let created = add(&[
        shown,
        "--logo",
        "logo.svg",
        "--accent",
        "#1F5F8B",
        "--language",
        "de",
    ]);
    let url = up.url("/status/acme");
    assert_eq!(
        (created.code, created.out),
        (0, format!("{url}\n")),
        "{}",
        created.err
    );
    let expected = json!({
        "name": "acme",
        "title": "Acme",
        "entries": [
            { "group": "Core", "name": "Public API", "monitor": "api" },
            { "group": "Core", "name": "shop", "monitor": "shop" },
            { "group": null, "name": "nightly", "monitor": "nightly" },
        ],
        "logo": { "media_type": "image/svg+xml", "bytes": SVG.len() },
        "accent": "#1f5f8b",
        "language": "de",
        "host": null,
        "website": null,
        "footer": null,
        "response_times": false,
        "password_protected": false,
        "subscriptions": false,
        "notify_after_seconds": 300,
        "posts": [],
    });
    assert_eq!(portable_fields(&cli, "acme"), expected);

    cli.ok(&["monitor", "remove", "api"]);
    cli.ok(&[
        "status-page",
        "edit",
        "acme",
        "--logo",
        "",
        "--title",
        "Acme Inc.",
    ]);
    let edited = portable_fields(&cli, "acme");
    assert_eq!(edited["entries"].as_array().unwrap().len(), 2, "{edited}");
    assert_eq!(
        (&edited["logo"], &edited["accent"]),
        (&Value::Null, &json!("#1f5f8b"))
    );
    let renamed = cli.ok(&["status-page", "edit", "acme", "--rename", "acme-inc"]);
    assert!(renamed.contains("/status/acme-inc"), "{renamed}");
    let gone = cli.run(&["status-page", "show", "acme"]);
    assert_eq!(gone.code, 3, "{gone:#?}");

    cli.ok(&["monitor", "remove", "shop"]);
    cli.ok(&["heartbeat", "remove", "nightly"]);
    let doctor = cli.run(&["doctor"]).out;
    assert!(
        doctor.contains("status page acme-inc has no monitors left"),
        "{doctor}"
    );
    cli.ok(&["status-page", "remove", "acme-inc"]);
    assert_eq!(cli.rows(&["status-page", "list"]), [""; 0]);
}

#[test]
fn posts_are_read_from_arguments_files_and_standard_input() {
    let (up, cli, _site) = start();
    cli.ok(&words("status-page add acme --title Acme --monitors api"));
    let post = ["status-page", "post", "acme"];
    let output = cli.ok(&[
        &post[..],
        &["--status", "Investigating", "--text", "We look."],
    ]
    .concat());
    assert_eq!(output, "post 1 on acme: investigating\n");
    let long =
        "It was a cable, as https://example.com/a says.\n\n".to_owned() + &"word ".repeat(60);
    fs::write(up.directory().join("post.txt"), &long).unwrap();
    cli.ok(&[
        &post[..],
        &["--status", "identified", "--text", "@post.txt"],
    ]
    .concat());
    let piped = [&post[..], &["--status", "resolved", "--text", "-"]].concat();
    let mut piped = cli.command(&piped);
    let mut piped = piped
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    piped
        .stdin
        .take()
        .unwrap()
        .write_all("@all: es läuft\n".as_bytes())
        .unwrap();
    assert!(piped.wait().unwrap().success());

    let shown = cli.ok(&["status-page", "show", "acme"]);
    assert!(
        shown.lines().all(|line| line.chars().count() <= 80),
        "{shown}"
    );
    assert!(shown.contains("\n         @all: es läuft\n"), "{shown}");
    let removed = cli.ok(&[&post[..], &["--remove", "1"]].concat());
    assert_eq!(removed, "removed post 1 from acme\n");
    let posts = &portable_fields(&cli, "acme")["posts"];
    let texts: Vec<_> = posts
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| &entry["text"])
        .collect();
    assert_eq!(texts, ["@all: es läuft", long.trim()]);

    for (flags, code, output) in [
        (
            &["--status", "fine", "--text", "x"][..],
            2,
            "[possible values: ",
        ),
        (&["--status", "resolved"], 2, "--text"),
        (
            &["--status", "resolved", "--text", ""],
            1,
            "--text: is empty",
        ),
        (
            &["--status", "resolved", "--text", "@all"],
            1,
            "pipe it to --text -",
        ),
        (&["--remove", "7"], 3, "`7`"),
    ] {
        let rejected = cli.run(&[&post[..], flags].concat());
        assert_eq!(rejected.code, code, "{rejected:#?}");
        assert!(rejected.err.contains(output), "{rejected:#?}");
    }
}

#[test]
fn titled_notices_and_the_website_survive_edits_and_a_restart() {
    let (mut up, cli, _site) = start();
    let run = |cli: &Cli, line: &str| cli.run(&words(&format!("status-page {line}")));
    for (line, code, message) in [
        (
            "add acme --title Acme --monitors api --website javascript:x",
            1,
            "--website: ",
        ),
        (
            "add acme --title Acme --monitors api --website https://u:p@a.test",
            1,
            "credentials",
        ),
        (
            "add acme --title Acme --monitors api --website https://a.test",
            0,
            "",
        ),
        (
            "post acme --title Orders --status identified --text Down",
            0,
            "--title=Orders",
        ),
        (
            "post acme --title Search --status identified --text Slwo",
            0,
            "",
        ),
        (
            "post acme --title Ordrs --status resolved --text Up",
            1,
            "`Search`, `Orders`",
        ),
        (
            "post acme --title ORDERS --status resolved --text Up",
            0,
            "",
        ),
        (
            "post acme --status resolved --text Up",
            0,
            "still open: `Search`",
        ),
        ("post acme --edit 2 --text Slow", 0, ""),
        ("post acme --edit 9 --text Slow", 3, "`9`"),
        ("post acme --remove 1", 0, ""),
        ("edit acme --title Shop", 0, ""),
    ] {
        let output = run(&cli, line);
        assert_eq!(output.code, code, "{line}: {output:#?}");
        assert!(output.err.contains(message), "{line}: {output:#?}");
    }
    assert_eq!(portable_fields(&cli, "acme")["website"], "https://a.test");
    let apply = |cli: &Cli, up: &Up, keys: &str| {
        let file = format!("status_pages: [{{name: acme, title: Shop, monitors: [api]{keys}}}]");
        fs::write(up.directory().join("page.yaml"), file).unwrap();
        cli.ok(&["apply", "-f", "page.yaml"])
    };
    let applied = apply(&cli, &up, ", website: 'https://b.test'");
    assert!(applied.contains("website https://a.test"), "{applied}");

    up.start_again(&Options::new().args(&["--regions", "us-east"]));
    let cli = up.cli();
    let page = portable_fields(&cli, "acme");
    assert_eq!(page["website"], "https://b.test");
    let summary = |post: &Value| {
        let (_, path) = post["url"].as_str().unwrap().split_once("/acme/").unwrap();
        json!([post["title"], post["text"], post["notice_open"], path])
    };
    let posts: Vec<_> = page["posts"]
        .as_array()
        .unwrap()
        .iter()
        .map(summary)
        .collect();
    let expected = [
        json!([null, "Up", false, "notices/4"]),
        json!(["Orders", "Up", false, "notices/1"]),
        json!(["Search", "Slow", true, "notices/2"]),
    ];
    assert_eq!(posts, expected);
    let shown = run(&cli, "show acme").out;
    assert!(shown.contains("  Open notices  Search\n"), "{shown}");
    apply(&cli, &up, "");
    assert_eq!(portable_fields(&cli, "acme")["website"], Value::Null);
}

#[test]
fn a_page_in_a_file_is_applied_exported_and_the_same_on_another_coordinator() {
    let (up, cli, _site) = start();
    fs::create_dir(up.directory().join("conf")).unwrap();
    fs::write(up.directory().join("conf/brand.svg"), SVG).unwrap();
    let write = |text: &str| fs::write(up.directory().join("conf/pages.yaml"), text).unwrap();
    let page = "status_pages:
  - name: acme
    title: Acme
    monitors: [\"Core/api=Public API\", shop]
    logo: brand.svg
    accent: \"#1f5f8b\"
    language: fr
    host: status.example.com
    website: https://example.com/about
    footer: \"Support: https://example.com/help\\nImprint\"
";
    write(
        &page
            .replace("shop]", "shpo]")
            .replace("brand.svg", "brand.png"),
    );
    let rejected = cli.run(&["apply", "-f", "conf"]);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    for expected in [
        "conf/pages.yaml:4:39: status page acme: monitors: monitor or heartbeat `shpo` does not exist",
        "conf/pages.yaml:5:11: status page acme: logo: brand.png cannot be read",
    ] {
        assert!(rejected.err.contains(expected), "{expected}: {rejected:#?}");
    }

    write(page);
    let applied = cli.run(&["apply", "-f", "conf"]);
    assert!(
        applied.out.starts_with("+ status page acme\n"),
        "{applied:#?}"
    );
    assert!(
        applied.err.contains("vigilmon status-page list"),
        "{applied:#?}"
    );
    assert_eq!(cli.ok(&["apply", "-f", "conf"]), "no changes\n");
    fs::write(
        up.directory().join("conf/brand.svg"),
        SVG.replace("0 0 1 1", "0 0 2 2"),
    )
    .unwrap();
    let changed = cli.ok(&["apply", "-f", "conf"]);
    assert!(
        changed.contains("~ status page acme: logo image/svg+xml "),
        "{changed}"
    );

    let other = Up::start(&Options::new().args(&["--regions", "us-east"]));
    let export = other.directory().join("export.yaml");
    cli.ok(&["export", "--to", export.to_str().unwrap()]);
    other.cli().ok(&["apply", "-f", "export.yaml"]);
    assert_eq!(
        other.cli().ok(&["apply", "-f", "export.yaml"]),
        "no changes\n"
    );
    assert_eq!(
        portable_fields(&other.cli(), "acme"),
        portable_fields(&cli, "acme")
    );
    let logo = |cli: &Cli| cli.json(&["export"])["status_pages"][0]["logo"].clone();
    assert!(logo(&cli).is_string());
    assert_eq!(logo(&other.cli()), logo(&cli));
}

#[test]
fn a_backup_restores_pages_with_their_posts() {
    let (up, cli, _site) = start();
    let add = ["status-page", "add", "acme", "--title", "Acme"];
    cli.ok(&[
        &add[..],
        &["--monitors", "api,nightly", "--logo", "logo.svg"],
    ]
    .concat());
    for (status, text) in [("investigating", "We look."), ("resolved", "Done.")] {
        cli.ok(&[
            "status-page",
            "post",
            "acme",
            "--title",
            "Orders",
            "--status",
            status,
            "--text",
            text,
        ]);
    }
    let before = cli.json(&["status-page", "show", "acme"]);
    assert_eq!(before["posts"].as_array().unwrap().len(), 2);
    let into = tempfile::tempdir().unwrap();
    let file = into.path().join("backup");
    cli.ok(&["backup", file.to_str().unwrap()]);
    let (code, stderr) = restore(&file, &into.path().join("data"), Some(&up.data()));
    assert!(code == 0 && stderr.contains(" 1 status page "), "{stderr}");

    let restored = Up::start_in(into, &Options::new().args(&["--regions", "us-east"]));
    let mut after = restored.cli().json(&["status-page", "show", "acme"]);
    assert_eq!(after["url"], restored.url("/status/acme"));
    after["url"] = before["url"].clone();
    for index in 0..2 {
        let url = &mut after["posts"][index]["url"];
        assert_eq!(*url, restored.url("/status/acme/notices/1"));
        *url = before["posts"][index]["url"].clone();
    }
    assert_eq!(after, before);
    let post = words("status-page post acme --status resolved --text x");
    assert_eq!(restored.cli().json(&post)["number"], 3);
}

#[test]
fn public_names_can_contain_separators_in_flags_files_and_the_form() {
    let (up, cli, _site) = start();
    let entries = r"West/api=Paris\, Texas,I/O\, disks/shop=Paris\, Texas,nightly=a/b=c\";
    cli.ok(&[
        "status-page",
        "add",
        "acme",
        "--title",
        "Acme",
        "--monitors",
        entries,
    ]);
    let mut expected = [
        "West/api=Paris, Texas",
        "I/O, disks/shop=Paris, Texas",
        r"nightly=a/b=c\",
    ];
    let exported = || cli.json(&["export"])["status_pages"][0]["monitors"].clone();
    assert_eq!(exported(), json!(expected));

    let before = cli.json(&["status-page", "show", "acme"]);
    fs::write(up.directory().join("export.yaml"), cli.ok(&["export"])).unwrap();
    cli.ok(&["apply", "-f", "export.yaml"]);
    assert_eq!(cli.json(&["status-page", "show", "acme"]), before);

    expected[2] = "nightly=Import, export";
    let editor = Visitor::with_role(&up, "editor");
    let form = "/publish/pages/acme/edit";
    let typed = expected.join("\r\n");
    let saved = editor.submit_form(form, &editor.get(form), &[("monitors", &typed)]);
    assert_eq!(saved.status, 303, "{}", saved.body);
    assert_eq!(exported(), json!(expected));
}

#[test]
fn the_feed_is_the_same_after_a_restart_and_a_heartbeat_rename() {
    use vigilmon_tests::background::get;
    use vigilmon_tests::wait;

    let options = Options::new();
    let mut up = Up::start(&options);
    let cli = up.cli();
    let ping = cli.ok(&["heartbeat", "add", "billing", "--every", "25h"]);
    cli.ok(&words(
        "status-page add acme --title Acme --monitors billing",
    ));
    let url = up.url("/status/acme/feed.atom");
    let feed = || get(&url).unwrap().body;
    for (done, suffix) in ["/fail", "", "/fail"].into_iter().enumerate() {
        get(&format!("{}{suffix}", ping.trim())).unwrap();
        wait::until_true(
            "the feed has the update",
            std::time::Duration::from_secs(20),
            || feed().matches("<entry>").count() == done + 1,
        );
    }
    let before = feed();
    cli.ok(&["heartbeat", "edit", "billing", "--rename", "invoices"]);
    up.stop();
    up.start_again(&options);
    assert_eq!(feed(), before);
}

#[test]
fn the_recipe_adds_the_monitors_with_a_label_and_keeps_existing_entries() {
    let ((up, cli, site), reader) = (start(), Reader::new());
    reader.link(&up.data(), "vigilmon-data");
    for name in ["docs", "blog"] {
        let flags = format!("--http {} --label public=yes", site.url());
        ok(&cli, &format!("monitor add {name} {flags}"));
    }
    let add = "status-page add acme --title Acme --monitors api,Help/docs=Manual";
    ok(&cli, add);
    let mut recipes = blocks("web-ui/status-pages.md", "sh").into_iter();
    reader.types(&recipes.find(|it| it.contains("public=yes")).unwrap());
    let shown = cli.json(&["status-page", "show", "acme"]);
    let names = shown["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| json!([it["group"], it["name"]]));
    assert_eq!(
        json!(Vec::from_iter(names)),
        json!([[null, "api"], ["Help", "Manual"], [null, "blog"]])
    );
}
