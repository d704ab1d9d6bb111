//! The examples in the help of each command. A test parses every one.

pub(crate) const VALIDATE: &str = "\
Examples:
  calico-mesos-install validate inventory.toml
  calico-mesos-install validate clusters/demo.toml
  calico-mesos-install validate clusters/demo.toml --json
  calico-mesos-install validate clusters/demo.toml --hosts

Each error is shown with its file, line and column, and a suggested fix. The
exit status is 2 if there are errors.";

pub(crate) const RENDER: &str = "\
Examples:
  calico-mesos-install render inventory.toml --out rendered
  calico-mesos-install render clusters/demo.toml --out rendered

The output is deterministic: compare two directories to see how an inventory
change affects each host. It contains the cluster's secrets and private keys,
which its .gitignore lists.";

pub(crate) const BUILD: &str = "\
Examples:
  calico-mesos-install build --release lab
  calico-mesos-install build --inventory inventory.toml --check
  calico-mesos-install build --release lab calico-mesos-install
  calico-mesos-install build --release 0.28 --source NAME=/srv/sources.git

Packages whose inputs have not changed are not rebuilt.";

pub(crate) const PLAN: &str = "\
Examples:
  calico-mesos-install plan inventory.toml
  calico-mesos-install plan inventory.toml --limit '@agent,!agent-1'
  calico-mesos-install plan inventory.toml --out agreed.json
  calico-mesos-install plan inventory.toml --json --detailed-exitcode

This command changes no host. `apply --plan agreed.json` later makes exactly the
changes that were shown, or refuses to run.";

pub(crate) const APPLY: &str = "\
Examples:
  calico-mesos-install apply inventory.toml
  calico-mesos-install apply inventory.toml --yes --limit 'master-*'
  calico-mesos-install apply inventory.toml --yes --plan agreed.json
  calico-mesos-install apply inventory.toml --yes --log-file apply.jsonl
  calico-mesos-install apply inventory.toml --resume

The command asks for confirmation before it changes anything. If it is
interrupted, run it again to continue. `report last` shows the run afterwards.";

pub(crate) const REBOOT: &str = "\
Examples:
  calico-mesos-install reboot inventory.toml --dry-run
  calico-mesos-install reboot inventory.toml --limit @agent
  calico-mesos-install reboot inventory.toml --yes --run 'dnf -y upgrade'
  calico-mesos-install reboot inventory.toml --if 'uname -r | grep -q ^4.18'

Agents are drained and rebooted first, and leaders are rebooted last. The run
stops as soon as a host fails.";

pub(crate) const BACKUP: &str = "\
Examples:
  calico-mesos-install backup inventory.toml --out cluster.backup
  calico-mesos-install backup inventory.toml --out - | age -R keys > backup.age
  calico-mesos-install backup inventory.toml --from-copies --out copies.backup

No service is stopped. The command lists what the file contains, and what you
must back up separately.";

pub(crate) const RESTORE: &str = "\
Examples:
  calico-mesos-install restore inventory.toml cluster.backup --dry-run
  calico-mesos-install restore inventory.toml cluster.backup
  calico-mesos-install restore inventory.toml old.backup --powered-off agent-3
  age -d -i key backup.age | calico-mesos-install restore inventory.toml - --yes

New hosts are installed as part of the restore. Existing data is moved aside.
If a restore is interrupted, run it again.";

pub(crate) const RESET: &str = "\
Examples:
  calico-mesos-install reset inventory.toml --limit agent-3
  calico-mesos-install reset inventory.toml --yes --purge-data

Anything that the tool did not install is kept. Data is also kept, unless you
pass --purge-data.";

pub(crate) const ROLLBACK: &str = "\
Examples:
  calico-mesos-install rollback inventory.toml --list
  calico-mesos-install rollback inventory.toml
  calico-mesos-install rollback inventory.toml --to 20260601T120000 --yes";

pub(crate) const STATUS: &str = "\
Examples:
  calico-mesos-install status inventory.toml
  calico-mesos-install status inventory.toml --limit @master --json
  calico-mesos-install status inventory.toml --quiet --prometheus cluster.prom";

pub(crate) const LOGS: &str = "\
Examples:
  calico-mesos-install logs inventory.toml --out logs
  calico-mesos-install logs inventory.toml --out night --since 12h

If any hosts are unreachable, they are listed and the exit status is 1.";

pub(crate) const VERIFY: &str = "\
Examples:
  calico-mesos-install verify inventory.toml
  calico-mesos-install verify inventory.toml -v
  calico-mesos-install verify inventory.toml --json
  calico-mesos-install verify inventory.toml --policy
  calico-mesos-install verify inventory.toml --tasks --junit verify.xml

--tasks changes the cluster temporarily: it launches applications under
/verify-tasks and removes them afterwards, even after Ctrl-C. A second Ctrl-C
exits immediately and leaves them running.

The exit status is 1 if a check fails.";

pub(crate) const APPS: &str = "\
Examples:
  calico-mesos-install apps render inventory.toml --names
  calico-mesos-install apps launch inventory.toml stars
  calico-mesos-install apps list inventory.toml
  calico-mesos-install apps remove inventory.toml stars
  calico-mesos-install apps remove inventory.toml /shop";

pub(crate) const APPS_RENDER: &str = "\
Examples:
  calico-mesos-install apps render inventory.toml --names
  calico-mesos-install apps render inventory.toml stars
  calico-mesos-install apps render inventory.toml --out apps";

pub(crate) const APPS_LAUNCH: &str = "\
Examples:
  calico-mesos-install apps launch inventory.toml stars
  calico-mesos-install apps launch inventory.toml --file a.json --keep-instances";

pub(crate) const APPS_LIST: &str = "\
Examples:
  calico-mesos-install apps list inventory.toml
  calico-mesos-install apps list inventory.toml /shop/web
  calico-mesos-install apps list inventory.toml --json";

pub(crate) const APPS_LOGS: &str = "\
Examples:
  calico-mesos-install apps logs inventory.toml /shop/web
  calico-mesos-install apps logs inventory.toml /shop/web --task 5f1b -n 200 -f";

pub(crate) const APPS_TOP: &str = "\
Examples:
  calico-mesos-install apps top inventory.toml";

pub(crate) const APPS_EXEC: &str = "\
Examples:
  calico-mesos-install apps exec inventory.toml /shop/web
  calico-mesos-install apps exec inventory.toml /shop/db -- pg_dumpall > db.sql";

pub(crate) const APPS_RUN: &str = "\
Examples:
  calico-mesos-install apps run inventory.toml /shop/web -- ./manage.py migrate";

pub(crate) const APPS_SCALE: &str = "\
Examples:
  calico-mesos-install apps scale inventory.toml /shop/web 4";

pub(crate) const APPS_ROLLBACK: &str = "\
Examples:
  calico-mesos-install apps rollback inventory.toml /shop/web
  calico-mesos-install apps rollback inventory.toml /shop/web --list";

pub(crate) const APPS_RESTART: &str = "\
Examples:
  calico-mesos-install apps restart inventory.toml /shop/web";

pub(crate) const APPS_RECOVER: &str = "\
Examples:
  calico-mesos-install apps recover inventory.toml /shop/db
  calico-mesos-install apps recover inventory.toml /shop/db --release";

pub(crate) const APPS_SAVE: &str = "\
Examples:
  calico-mesos-install apps save inventory.toml /shop/ledger --out ledger.tar";

pub(crate) const APPS_LOAD: &str = "\
Examples:
  calico-mesos-install apps load inventory.toml /shop/ledger ledger.tar";

pub(crate) const APPS_MOVE: &str = "\
Examples:
  calico-mesos-install apps move inventory.toml /shop/ledger /shop/ledger-large";

pub(crate) const APPS_REMOVE: &str = "\
Examples:
  calico-mesos-install apps remove inventory.toml stars";

pub(crate) const APPS_REPAIR: &str = "\
Examples:
  calico-mesos-install apps repair inventory.toml";

pub(crate) const LAB: &str = "\
Examples:
  calico-mesos-install lab up --masters 1 --agents 2
  calico-mesos-install lab status
  calico-mesos-install lab ssh agent-1 -- systemctl --failed
  calico-mesos-install lab cut agent-2
  calico-mesos-install lab mend
  calico-mesos-install lab down

The hosts are containers on this machine that boot systemd. Their inventory is
`.lab/inventory.toml`.";

pub(crate) const LAB_UP: &str = "\
Examples:
  calico-mesos-install lab up
  calico-mesos-install lab up --masters 3 --agents 5
  calico-mesos-install lab up --subnet 172.24.198.0/24 --dir other-lab";

pub(crate) const LAB_DOWN: &str = "\
Examples:
  calico-mesos-install lab down
  calico-mesos-install lab down --dir other-lab";

pub(crate) const LAB_STATUS: &str = "\
Examples:
  calico-mesos-install lab status
  calico-mesos-install lab status --json";

pub(crate) const LAB_SSH: &str = "\
Examples:
  calico-mesos-install lab ssh master-1
  calico-mesos-install lab ssh agent-1 -- journalctl --boot
  calico-mesos-install lab ssh agent-1 --user deploy";

pub(crate) const LAB_REBOOT: &str = "\
Examples:
  calico-mesos-install lab reboot agent-1";

pub(crate) const LAB_POWER_OFF: &str = "\
Examples:
  calico-mesos-install lab power-off agent-1
  calico-mesos-install lab power-off

Disks keep everything that was written to them, even if it was not synced.";

pub(crate) const LAB_CUT: &str = "\
Examples:
  calico-mesos-install lab cut agent-1

The host keeps running. Reconnect it with `lab mend`.";

pub(crate) const LAB_MEND: &str = "\
Examples:
  calico-mesos-install lab mend agent-1
  calico-mesos-install lab mend";

pub(crate) const LAB_IMAGE: &str = "\
Examples:
  calico-mesos-install lab image
  calico-mesos-install lab image --image-cache /var/tmp/lab";

pub(crate) const COMPLETIONS: &str = "\
Examples:
  calico-mesos-install completions bash > calico-mesos-install.bash
  calico-mesos-install completions zsh > ~/.zfunc/_calico-mesos-install
  calico-mesos-install completions fish > calico-mesos-install.fish

Put the bash script in ~/.local/share/bash-completion/completions, and the fish
script in ~/.config/fish/completions.";

pub(crate) const MAN: &str = "\
Examples:
  calico-mesos-install man --out /usr/local/share/man/man1
  calico-mesos-install man --out man";
