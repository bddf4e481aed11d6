//! The response to each kind of malformed request.

use serde_json::{Value, json};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

const VERSION: &str = "mcp-protocol-version";
const STATELESS: (&str, &str) = (VERSION, "2026-07-28");
const EARLIER: (&str, &str) = (VERSION, "2025-06-18");
const CALL: (&str, &str) = ("mcp-method", "tools/call");

/// The headers and body of a request, and the expected status and error code.
type Case<'a> = (&'a [(&'a str, &'a str)], &'a str, u16, Option<i64>);

fn plain(method: &str, params: &Value) -> String {
    json!({"jsonrpc": "2.0", "id": "a", "method": method, "params": params}).to_string()
}

fn with_meta(method: &str) -> String {
    let meta = json!({
        "io.modelcontextprotocol/protocolVersion": STATELESS.1,
        "io.modelcontextprotocol/clientCapabilities": {},
    });
    plain(method, &json!({"name": "listMonitors", "_meta": meta}))
}

#[test]
fn each_request_gets_its_status_and_error_code() {
    let up = Up::start(&Options::coordinator());
    let rest = Rest::admin(&up);
    let (ping, call) = (plain("ping", &json!({})), with_meta("tools/call"));
    let cases: [Case<'_>; _] = [
        (&[("origin", "https://other.test")], &ping, 403, None),
        (&[("origin", "null")], &ping, 403, None),
        (&[("origin", &up.url("")), EARLIER], &ping, 200, None),
        (&[EARLIER], &" ".repeat(1024 * 1024 + 1), 413, None),
        (&[], "", 400, Some(-32700)),
        (&[], "{\"jsonrpc\"", 400, Some(-32700)),
        (&[], &"[".repeat(100_000), 400, Some(-32700)),
        (&[], &format!("[{ping}]"), 400, Some(-32600)),
        (&[], "7", 400, Some(-32600)),
        (
            &[],
            r#"{"jsonrpc":"2.0","id":null,"method":"ping"}"#,
            400,
            Some(-32600),
        ),
        (
            &[],
            r#"{"jsonrpc":"2.0","id":1,"result":{}}"#,
            400,
            Some(-32600),
        ),
        (&[], &plain("ping", &json!([])), 400, Some(-32600)),
        (
            &[],
            r#"{"jsonrpc":"2.0","method":"notifications/initialized"}"#,
            202,
            None,
        ),
        (&[], &ping, 400, Some(-32020)),
        (&[EARLIER], &call, 400, Some(-32020)),
        (&[(VERSION, "2024-11-05")], &ping, 400, Some(-32022)),
        (
            &[STATELESS],
            &plain("ping", &json!({"_meta": 1})),
            400,
            Some(-32602),
        ),
        (&[STATELESS], &call, 400, Some(-32020)),
        (&[STATELESS, CALL], &call, 400, Some(-32020)),
        (
            &[STATELESS, CALL, ("mcp-name", "getUptime")],
            &call,
            400,
            Some(-32020),
        ),
        (
            &[STATELESS, CALL, ("mcp-name", "=?base64?bGlzdE1vbml0b3Jz?=")],
            &call,
            200,
            None,
        ),
        (
            &[STATELESS, ("mcp-method", "ping")],
            &with_meta("ping"),
            404,
            Some(-32601),
        ),
        (
            &[EARLIER],
            &plain("prompts/list", &Value::Null),
            200,
            Some(-32601),
        ),
        (
            &[EARLIER],
            &plain("tools/call", &json!({"name": "deleteMonitor"})),
            200,
            Some(-32602),
        ),
    ];
    for (headers, body, status, code) in cases {
        let response = rest.send("POST", "/mcp", headers, body.to_owned());
        let reply: Value = serde_json::from_str(&response.text()).unwrap_or_default();
        let found = (response.status, reply["error"]["code"].as_i64());
        assert_eq!(found, (status, code), "{headers:?} {body:.200}: {reply}");
    }
    for (requested, expected) in [(EARLIER.1, EARLIER.1), (STATELESS.1, "2025-11-25")] {
        let initialize = plain("initialize", &json!({"protocolVersion": requested}));
        let text = rest.send("POST", "/mcp", &[], initialize).text();
        assert!(
            text.contains(&format!(r#""protocolVersion":"{expected}""#)),
            "{text}"
        );
    }

    assert_eq!(rest.get("/mcp").headers["allow"], "POST");
    rest.send("POST", "/mcp?project=acme", &[EARLIER], ping.clone())
        .error(400);
    let cookie = Visitor::operator(&up).cookie_header();
    let anonymous = rest.with_token("");
    anonymous
        .send("POST", "/mcp", &[EARLIER, ("cookie", &cookie)], ping)
        .error(401);
}

#[test]
fn a_tool_call_counts_once_toward_the_rate_limit() {
    let up = Up::start(&Options::coordinator().args(&["--api-rate", "3"]));
    let rest = Rest::admin(&up);
    let call = plain("tools/call", &json!({"name": "listMonitors"}));
    let statuses = [(); 4].map(|()| rest.send("POST", "/mcp", &[EARLIER], call.clone()).status);
    assert_eq!(statuses, [200, 200, 200, 429]);
}
