//! Phone calls through Twilio.

use super::*;

fn add_phone(cli: &Cli, name: &str, provider: &Mock) {
    let (account, token, url) = (twilio::ACCOUNT, twilio::TOKEN, provider.url(""));
    let login = format!("--twilio-call {account} --access-token {token} --url {url}");
    ok(
        cli,
        &format!("channel add {name} {login} --from +15551234567 --to +15557654321"),
    );
}

/// What the caller hears after pressing a key.
#[track_caller]
fn press(call: &Received, key: char) -> String {
    let response = twilio::press(call, key);
    assert_eq!(response.status, 200, "{response:?}");
    assert!(
        response.headers["content-type"]
            .to_str()
            .unwrap()
            .starts_with("text/xml")
    );
    let text = response.body.strip_prefix("<Response><Say>").unwrap();
    text.strip_suffix("</Say></Response>").unwrap().to_owned()
}

#[test]
fn twenty_outages_cause_two_calls_and_a_key_acknowledges_only_its_own_call() {
    let up = Up::start(&Options::coordinator());
    let (cli, first, second) = (
        up.cli(),
        Mock::start(twilio::respond),
        Mock::start(twilio::respond),
    );
    add_phone(&cli, "a-call", &first);
    add_phone(&cli, "b-call", &second);
    ok(&cli, "route add all --to a-call --then 90s=b-call");
    let jobs = Job::many(&cli, 21);
    jobs[..20].iter().for_each(Job::fail);

    let calls = first.wait_for(2, PACED_TIMEOUT);
    let twiml = calls[1].text("/Twiml");
    let speech = "<Say loop=\"3\">Vigilmon. SUMMARY: 19 down. job-01, job-02, ";
    assert!(
        twiml.contains(speech) && twiml.contains("numDigits=\"1\""),
        "{twiml}"
    );
    assert!(twiml.ends_with("Press 1 to acknowledge.</Say></Gather></Response>"));
    wait_for_results(&cli, "a-call", "sent", 20);
    assert_eq!(press(&calls[1], '2'), "Not acknowledged");
    assert_eq!(unacknowledged(&cli).len(), 20);
    assert_eq!(press(&calls[1], '1'), "Acknowledged");
    assert_eq!(unacknowledged(&cli), ["job-00"]);

    // The steps and the acknowledgments are evaluated when they are due.
    let escalated = second.wait_for(1, PACED_TIMEOUT).remove(0);
    assert!(escalated.text("/Twiml").contains("job-00"));
    wait_for_results(&cli, "b-call", "suppressed", 19);
    wait_for_results(&cli, "a-call", "suppressed", 19);
    assert_eq!([first.requests().len(), second.requests().len()], [2, 1]);
    jobs[20].fail();
    let next = first.wait_for(3, WAIT_TIMEOUT).remove(2);
    assert!(next.text("/Twiml").contains("job-20"));
    assert_eq!(press(&calls[0], '1'), "Acknowledged");
    assert_eq!(unacknowledged(&cli), ["job-20"]);
}

#[test]
fn a_call_that_reads_the_reminder_of_an_unanswered_outage_acknowledges_it() {
    let up = Up::start(&Options::coordinator());
    let (cli, provider) = (up.cli(), Mock::start(twilio::respond));
    add_phone(&cli, "phone", &provider);
    ok(&cli, "route add all --to phone --remind 25s");
    Job::many(&cli, 2).iter().for_each(Job::fail);
    let call = provider.wait_for(2, PACED_TIMEOUT).remove(1);
    assert!(call.text("/Twiml").contains("job-00"), "{call:?}");
    wait_for_results(&cli, "phone", "sent", 3);
    assert_eq!(press(&call, '1'), "Acknowledged");
    assert_eq!(unacknowledged(&cli), [""; 0]);
}

#[test]
fn only_unacknowledged_critical_alerts_call_and_nothing_else_delays_a_call() {
    let mut up = Up::start(&Options::coordinator());
    let (cli, provider) = (up.cli(), Mock::start(twilio::respond));
    add_phone(&cli, "phone", &provider);
    let error = fails(&cli, "channel edit phone --from Acme", 1);
    assert!(error.contains("is not a phone number"), "{error}");
    let error = fails(&cli, "channel edit phone --report weekly", 1);
    assert!(error.contains("report"), "{error}");
    assert!(ok(&cli, "channel test phone").contains("the call is only queued"));
    let test = provider.wait_for(1, WAIT_TIMEOUT).remove(0);
    assert!(!test.text("/Twiml").contains("Gather"), "{test:?}");

    let minor = Job::add(&cli, "minor", "--severity warning");
    let critical = Job::add(&cli, "R&D's", "");
    let doctor = cli.run(&["doctor", "-o", "json"]).out;
    for warning in [
        "call channels receive only critical",
        "no channel receives system warnings",
    ] {
        assert!(doctor.contains(warning), "{doctor}");
    }
    fails(&cli, "route test minor", 1);
    let explanation = ok(&cli, "route explain minor");
    let reason = "phone calls only for critical incidents";
    assert!(explanation.contains(reason), "{explanation}");
    let shown = ok(&cli, "channel show phone");
    assert!(shown.contains("cause a call"), "{shown}");
    minor.fail();
    minor.succeed();
    critical.fail();
    let call = provider.wait_for(2, WAIT_TIMEOUT).remove(1);
    assert_eq!(call.text("/To"), "+15557654321");
    assert!(call.text("/Twiml").contains("R&amp;D&#39;s"), "{call:?}");
    wait_for_results(&cli, "phone", "sent", 2);
    critical.succeed();
    assert_eq!(press(&call, '1'), "Nothing to acknowledge");

    // A restart ends the minute between calls.
    up.stop();
    up.start_again(&Options::coordinator());
    wait_for_results(&cli, "phone", "suppressed", 1);
    critical.fail();
    let call = provider.wait_for(3, WAIT_TIMEOUT).remove(2);
    ok(&cli, "channel remove phone");
    assert_eq!(press(&call, '1'), "Nothing to acknowledge");
    assert_eq!(unacknowledged(&cli), ["R&D's"]);
}
