//! Undoing random changes, newest first, restores each earlier export with its secrets.

use std::collections::BTreeSet;

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{ok, words};

use super::{export, latest, undo};
use crate::cli::restoration::{apply, start};

const SEEDS: u64 = 4;
const CHANGES: usize = 40;

/// `anchor` and `keeper` stay, because an undo rejects a matcher without monitors and starts no ended silence.
const FILE: &str = "
channels:
- {name: keeper, webhook: {url: 'http://127.0.0.1:9/keeper'}}
- {name: c0, webhook: {url: 'http://127.0.0.1:9/c0', header: {X-Token: first}}}
- {name: c1, slack: {url: 'http://127.0.0.1:9/c1'}}
- {name: c2, rotation: {members: [keeper], start: '2027-01-04 09:00', shift: 7d, notify_shifts: true}}
monitors:
- {name: m0, http: {url: 'https://m0.test/?key=first', bearer: first}, labels: {team: web}}
- {name: m1, tcp: {address: 'm1.test:5432'}, depends_on: m0, labels: {team: web}}
- {name: m2, http: {url: 'https://m2.test/', basic: 'user:first'}, depends_on: [m1, h0]}
heartbeats:
- {name: anchor, every: 1d}
- {name: h0, every: 1h, labels: {team: web}}
- {name: h1, cron: '0 3 * * *', depends_on: m0}
routes:
- {name: r0, match: {monitor: [m0, anchor, h0, m1]}, to: keeper}
- {name: r1, match: {monitor: [m2, anchor]}, to: c0}
status_pages:
- {name: p0, title: Public, monitors: [m0=API, m1=API, anchor, Jobs/h0], footer: first}
- {name: p1, title: Staff, monitors: [m2, h1, anchor], password: correct horse battery}
objectives:
- {name: o0, labels: {team: web}, target: 99.9}
- {name: o1, labels: {team: db}, target: 99, window: month, tz: Asia/Tokyo}
silences:
- {name: nights, monitor: [m1, anchor, h1], channel: [c1, keeper], at: '22:00', for: 1h, every: daily}
";

/// `#` stands for a digit from 0 to 2, and `%` for a new number. The coordinator rejects some results.
const COMMANDS: [&str; 33] = [
    "monitor add m# --http https://new.test/% --label team=web",
    "monitor edit m# --http https://edited.test/?key=% --bearer token%",
    "monitor edit m# --every %m --description Text%",
    "monitor edit m# --depends-on m#,h#",
    "monitor edit m# --notify c#",
    "monitor edit m# --rename m#",
    "monitor pause m#",
    "monitor resume m#",
    "monitor remove m#",
    "heartbeat add h# --every %h",
    "heartbeat edit h# --grace %m",
    "heartbeat edit h# --rename h# --description Text%",
    "heartbeat pause h#",
    "heartbeat remove h#",
    "channel add c# --webhook http://127.0.0.1:9/%",
    "channel edit c# --webhook http://127.0.0.1:9/%",
    "channel edit c# --fallback keeper --tz Asia/Tokyo",
    "channel edit c# --rename c#",
    "channel remove c#",
    "route add r# --monitor m#,anchor --to c#",
    "route edit r# --monitor anchor,h#,m# --remind %h",
    "route edit r# --rename r#",
    "route remove r#",
    "objective add o# --label team=t% --target 99.%",
    "objective edit o# --label team=t% --window %d",
    "objective edit o# --rename o#",
    "objective remove o#",
    "status-page add p# --title Page% --monitors anchor,m#",
    "status-page edit p# --title Page% --footer Footer% --monitors h#,anchor",
    "status-page edit p# --rename p#",
    "status-page remove p#",
    "monitors: []\nstatus_pages: [{name: p1, title: Staff, monitors: anchor, password: ''}]",
    "heartbeats: [{name: anchor, every: %h}, {name: new%, every: 90m, depends_on: anchor}]",
];

pub(crate) struct Generator {
    state: u64,
    count: u64,
}

impl Generator {
    pub(crate) const fn new(seed: u64) -> Self {
        Self {
            state: seed,
            count: 0,
        }
    }

    pub(crate) fn below(&mut self, limit: usize) -> usize {
        self.state = self
            .state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.state >> 33).unwrap() % limit
    }

    fn expand(&mut self, template: &str) -> String {
        self.count += 1;
        let expand = |c| match c {
            '#' => self.below(3).to_string(),
            '%' => (self.count % 20 + 2).to_string(),
            c => c.to_string(),
        };
        template.chars().map(expand).collect()
    }
}

/// A template with `: ` is a file, which is applied with pruning.
fn run(cli: &Cli, command: &str) -> bool {
    let done = match command.contains(": ") {
        true => apply(cli, command, "--prune --label team=web"),
        false => cli.run(&words(command)),
    };
    done.code == 0
}

#[test]
fn undoing_newest_first_restores_every_export() {
    let mut covered = BTreeSet::new();
    for seed in 0..SEEDS {
        let (_up, cli) = start(FILE);
        let (mut generator, mut history) = (Generator::new(seed), Vec::new());
        let (mut before, mut previous) = (export(&cli), latest(&cli));
        while history.len() < CHANGES {
            let missing = COMMANDS.into_iter().find(|it| !covered.contains(it));
            let random = COMMANDS[generator.below(COMMANDS.len())];
            let template = missing
                .filter(|_| generator.below(3) == 0)
                .unwrap_or(random);
            let command = generator.expand(template);
            if run(&cli, &command) && latest(&cli) != previous {
                previous = latest(&cli);
                history.push((
                    previous.clone(),
                    command,
                    std::mem::replace(&mut before, export(&cli)),
                ));
                covered.insert(template);
            }
        }
        for (id, command, before) in history.into_iter().rev() {
            // Notes have the commands that revert renames and the creation of other objects.
            let notes = undo(&cli, &id).err;
            for line in notes
                .split('`')
                .filter_map(|it| it.strip_prefix("vigilmon "))
            {
                if line.contains(" remove ") || line.contains(" --rename ") {
                    ok(&cli, line);
                }
            }
            assert_eq!(export(&cli), before, "seed {seed}: {command}\n{notes}");
        }
    }
    let missed = Vec::from_iter(COMMANDS.iter().filter(|it| !covered.contains(*it)));
    assert!(missed.is_empty(), "{missed:?}");
}
