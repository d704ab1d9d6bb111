//! Renders the shell scripts of the built-in roles as hosts get them, with their inputs and their library.
//!
//! For `scripts/lint`, they are written to `$SENT_SCRIPTS/templates/NAME/`, with one file for each variant.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use config::desired::{DesiredHost, Probe};
use config::render::{self, Templates};
use config::resolve::{Cluster, ListedMember};
use config::roles::Catalogue;
use config::shell::template_of;
use data::Data;

use crate::operator::Operator;

/// The files in `sent_scripts/`. Together, they must make every script appear on some host.
const INVENTORIES: [&str; 4] = ["plain.toml", "full.toml", "external.toml", "site.toml"];

/// Some scripts run only while members join, move or leave.
fn change_members(cluster: &mut Cluster) {
    for ensemble in cluster.ensembles.values_mut().filter(|it| it.members.len() > 1) {
        ensemble.old = ensemble.members.iter().map(|member| member.name.clone()).collect();
        ensemble.new = ensemble.old.split_off(1);
        ensemble.leaving = vec![ListedMember { id: "9".to_owned(), address: "10.0.0.9".to_owned() }];
        ensemble.change = "change".to_owned();
    }
}

fn is_shell_program(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("#!/bin/sh") || line.starts_with("#!/bin/bash"))
}

/// The scripts that the tool runs or installs on a host, each with the path of its template.
fn scripts_of(host: &DesiredHost, roles: &Catalogue) -> Vec<(String, String)> {
    let facts = host.facts.iter().map(|fact| &fact.script);
    let mut run: Vec<String> = facts.chain(host.scripts.values()).map(ToString::to_string).collect();
    for unit in &host.units {
        run.extend(unit.rejoined.iter().chain(&unit.cleanup).map(ToString::to_string));
        run.extend(unit.first_start.iter().map(|start| start.script_on(true)));
        for setting in &unit.settings {
            run.extend([setting.script(&setting.read), setting.script(&setting.write)]);
            run.extend(setting.guard_script(""));
        }
        for check in &unit.health {
            if let Probe::Script { script, .. } = &check.probe {
                run.push(script.to_string());
            }
        }
    }
    let files = roles.iter().filter(|role| host.roles.contains(&role.name)).flat_map(|role| &role.files);
    let installed = files.filter_map(|file| {
        let content = &host.files.get(file.path.fixed()?)?.content;
        is_shell_program(content).then(|| (format!("templates/{}", file.template.value), content.to_string()))
    });
    let run = run.into_iter().filter_map(|script| Some((template_of(&script)?.to_owned(), script)));
    run.chain(installed).collect()
}

/// The paths of all templates that roles use as shell scripts.
fn script_templates(data: &Data, roles: &Catalogue, templates: &Templates) -> BTreeSet<String> {
    let mut others = BTreeSet::new();
    for role in roles.iter() {
        others.extend(role.files.iter().map(|file| file.template.as_str()));
        others.extend(role.policy.iter().map(|policy| policy.program.as_str()));
        others.extend(role.units.iter().flat_map(|unit| &unit.settings).map(|it| it.wanted.as_str()));
    }
    let path = |name: &str| format!("templates/{name}");
    let is_script =
        |name: &&str| !others.contains(name) || is_shell_program(data.text(path(name)).unwrap().text());
    templates.names().filter(is_script).map(path).collect()
}

#[test]
fn every_script_is_rendered_for_the_linter() {
    let data = Data::built_in();
    let roles = Catalogue::load(&data).unwrap();
    let templates = Templates::load(&data, &roles).unwrap();
    // Variants with the same number of lines usually differ only in their values.
    let mut variants = BTreeMap::new();
    for inventory in INVENTORIES {
        let path = format!("{}/tests/it/sent_scripts/{inventory}", env!("CARGO_MANIFEST_DIR"));
        let mut cluster = Operator::new().cluster(&fs_err::read_to_string(path).unwrap());
        change_members(&mut cluster);
        let hosts = render::render(&cluster, &templates).unwrap_or_else(|errors| panic!("{errors}"));
        for (template, script) in hosts.iter().flat_map(|host| scripts_of(host, &roles)) {
            variants.insert((template, script.lines().count()), script);
        }
    }
    if let Some(out) = std::env::var_os("SENT_SCRIPTS") {
        for ((template, lines), script) in &variants {
            let directory = Path::new(&out).join(template);
            fs_err::create_dir_all(&directory).unwrap();
            fs_err::write(directory.join(format!("{lines}-lines")), script).unwrap();
        }
    }

    let mut missing = script_templates(&data, &roles, &templates);
    assert!(missing.contains("templates/etcd/users.write"), "{missing:?}");
    let exempt = fs_err::read_to_string(testkit::page::root().join("scripts/lint-exempt.txt")).unwrap();
    for template in variants.keys().map(|(template, _)| template.as_str()).chain(exempt.lines()) {
        missing.remove(template);
    }
    assert!(missing.is_empty(), "extend an inventory in sent_scripts/, so that a host gets {missing:#?}");
}
