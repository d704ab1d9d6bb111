//! The effect of each action on an in-memory host.

use facts::InstalledPackage;
use facts::running::Program;
use model::UnitName;

use super::{MemoryError, MemoryFile, MemoryHost};
use crate::plan::{Action, PackageChange, Payload, Restart, WriteFile, cached_name};

impl MemoryHost {
    pub fn perform(&mut self, action: &Action) -> Result<(), MemoryError> {
        read_unused_payload(action);
        match action {
            Action::ImportKey(key) => _ = self.keys.insert(key.fingerprint.clone()),
            Action::RemoveKey(key) => _ = self.keys.remove(&key.fingerprint),
            Action::Upload(upload) => _ = self.cache.insert(cached_name(upload.digest), upload.size),
            Action::Publish(publish) => {
                self.values.insert(facts::mirror::NAME.parse()?, publish.digest.to_string());
            }
            Action::Packages(packages) => {
                self.mark(&packages.restarts);
                packages.changes.iter().try_for_each(|change| self.change_package(change))?;
            }
            Action::Hold(hold) => self.held = (!hold.packages.is_empty()).then(|| hold.packages.clone()),

            Action::WriteFile(write) => self.write_file(write),
            Action::RemoveFile(file) => {
                self.mark(&file.restarts);
                match self.files.remove(&file.path) {
                    Some(old) if file.set_aside => _ = self.originals.entry(file.path.clone()).or_insert(old),
                    Some(_) => {}
                    None => _ = self.forgotten.insert(file.path.clone()),
                }
            }
            Action::RestoreFile(file) => {
                if let Some(original) = self.originals.get(&file.path) {
                    self.files.insert(file.path.clone(), original.clone());
                }
            }
            Action::WriteBlock(block) => {
                self.mark(&block.restarts);
                self.blocks.insert(block.path.clone(), block.content.get().clone());
            }
            Action::RemoveBlock(block) => {
                self.mark(&block.restarts);
                self.blocks.remove(&block.path);
            }
            Action::PurgeData(purge) => {
                let below = format!("{}/", purge.directory);
                self.files.retain(|path, _| !path.as_str().starts_with(&below));
            }
            Action::Forget(_) => self.forget(),

            Action::SaveData(save) => {
                save.sink.get().append(&self.data.pack(&save.role, save.script.get())?)?
            }
            Action::SendData(send) => self.data.unpack(&send.role, send.content.get().clone())?,
            Action::SetAside(aside) => self.data.set_aside(&aside.role, &aside.directory),
            Action::LoadData(load) => self.data.load(&load.role)?,
            Action::MarkRestore(mark) => self.data.is_restoring = mark.unfinished,

            Action::Arm(_) => self.before = Some(Box::new(self.clone())),
            Action::Confirm(_) => self.confirm()?,
            Action::SetSystem(set) => self.system.set(&set.setting),
            Action::UnsetSystem(unset) => self.system.unset(&unset.setting),
            Action::Set(set) => _ = self.settings.insert(set.setting.clone(), set.to.clone()),
            Action::SetPolicy(policy) => self.profiles.write(policy.script.get())?,

            Action::Reload(reload) => _ = self.pending.remove(&reload.unit),
            Action::ReloadSystemd(_) => self.units.values_mut().for_each(|unit| unit.needs_reload = false),
            Action::Enable(enable) => self.unit(&enable.unit).enabled = "enabled".to_owned(),
            Action::Disable(disable) => self.unit(&disable.unit).enabled = "disabled".to_owned(),
            Action::Drain(drain) => self.drain(&drain.unit),
            Action::Reboot(_) => self.reboot(),
            Action::Start(start) => self.start(&start.unit),
            Action::Restart(restart) => self.restart(restart),
            Action::StartContainers(_) if self.workload.await_containers() => {}
            Action::StartContainers(_) => return Err("a container does not start".into()),
            Action::Stop(stop) => {
                self.stop(&stop.unit);
                if stop.cleans_up() {
                    self.cleaned.push((stop.unit.clone(), stop.cleanup().to_owned()));
                }
            }
            Action::AwaitHealthy(wait) => {
                let unit = wait.managed.get();
                if let Some(problem) = self.problem(unit) {
                    return Err(format!("{} is not healthy: {problem}", unit.name).into());
                }
            }
            Action::Reconcile(_) | Action::RunCommand(_) | Action::TestFirewall(_) => {}
        }
        Ok(())
    }

    fn restart(&mut self, restart: &Restart) {
        let workload = &mut self.workload;
        match Program::of_unit(restart.unit.as_str()) {
            Some(Program::Docker) => workload.restart_docker(restart.containers.as_ref().map(|it| &it.left)),
            Some(Program::MesosAgent) => {
                workload.agent_id = workload.next_agent_id.take().or(workload.agent_id.take());
                self.lost.extend(self.tasks.extract_if(.., |task| self.ending.contains_key(task)));
            }
            _ => {}
        }
        self.start(&restart.unit);
    }

    fn mark(&mut self, restarts: &Payload<[UnitName]>) {
        self.pending.extend(restarts.get().iter().cloned());
    }

    fn change_package(&mut self, change: &PackageChange) -> Result<(), MemoryError> {
        let name = change.name();
        if let Some(built) = change.built() {
            if !self.cache.contains_key(&cached_name(*built.digest)) {
                return Err(format!("{} was not uploaded", built.to).into());
            }
            let header_sha1 = built.header_sha1.get().to_owned();
            self.packages.insert(name.clone(), InstalledPackage { nevra: built.to.clone(), header_sha1 });
            self.duplicates.remove(name);
        } else if matches!(change, PackageChange::InstallProvided { .. }) {
            let nevra = format!("{name}-1-1.noarch").parse()?;
            self.packages.insert(name.clone(), InstalledPackage { nevra, header_sha1: String::new() });
        } else {
            self.packages.remove(name);
        }
        Ok(())
    }

    fn write_file(&mut self, write: &WriteFile) {
        self.mark(&write.restarts);
        let (owner, group) = (write.owner.clone(), write.group.clone());
        let file = MemoryFile { content: write.file.get().content.shared(), owner, group, mode: write.mode };
        let before = self.files.insert(write.path.clone(), file);
        if let (Some(before), true) = (before, write.keeps_original.get()) {
            self.originals.entry(write.path.clone()).or_insert(before);
        }
    }

    fn forget(&mut self) {
        self.receipt = None;
        self.cache.clear();
        self.originals.clear();
        self.records.clear();
        self.pending.clear();
        self.workload.baseline = None;
    }

    fn confirm(&mut self) -> Result<(), MemoryError> {
        let Some(before) = self.before.take().filter(|_| self.is_cut_off()) else { return Ok(()) };
        *self = *before;
        Err("it could not be reached, and has undone its last changes".into())
    }

    fn drain(&mut self, unit: &UnitName) {
        if !self.tasks.is_empty() {
            self.tasks.clear();
            let unit = self.unit(unit);
            unit.active = "inactive".to_owned();
            unit.sub = "dead".to_owned();
        }
    }

    fn reboot(&mut self) {
        self.boots += 1;
        self.lost.append(&mut self.tasks);
        for (name, unit) in self.units.clone() {
            if unit.is_enabled() { self.start(&name) } else { self.stop(&name) }
        }
    }
}

/// Fails the test if the planner has omitted data that only a real host needs.
fn read_unused_payload(action: &Action) {
    match action {
        Action::Arm(arm) => _ = arm.kept.get(),
        Action::Drain(drain) => _ = drain.procedure.get(),
        Action::ImportKey(key) => _ = key.text.get(),
        Action::Publish(publish) => _ = publish.repodata.get(),
        Action::Reboot(reboot) => _ = reboot.others.get(),
        Action::TestFirewall(test) => _ = test.obstacle.get(),
        Action::RunCommand(command) => _ = command.drained.get(),
        Action::Set(set) => _ = set.write.get(),
        other => _ = other.waits_for(),
    }
}
