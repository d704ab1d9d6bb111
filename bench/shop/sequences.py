"""Draws a sequence of events from a seed. No event depends on another, so any order and overlap can occur."""

import dataclasses
import random

# The weights of the events that are cheap. They are methods of `Faults` and `Commands`.
FAULTS = {"crash_tasks": 5, "election": 5, "crash": 2, "partition": 3, "power_loss": 3}
COMMANDS = {"scale": 3, "scale_by_api": 3, "save": 2, "load": 2, "edit": 1, "release": 0.5, "back_up": 0.5}
# Each block of seeds has these expensive events, each in another sequence.
RARE_FAULTS = ["blackout", "new_hardware", "missing_mount"]
RARE_COMMANDS = ["restore", "restore", "reboot", "reboot", "change", "grow"]
BLOCK = 30
# The seconds within which all events start.
SPAN = 20


@dataclasses.dataclass(frozen=True, order=True)
class Event:
    offset: float
    kind: str
    # It determines the event's own choices.
    seed: int

    def __str__(self) -> str:
        return f"{self.kind} at {self.offset:.0f} s"

    def is_fault(self) -> bool:
        return self.kind in FAULTS or self.kind in RARE_FAULTS


@dataclasses.dataclass(frozen=True)
class Sequence:
    events: list[Event]
    # A fault during the first `apps recover`, if the sequence needs one.
    aftershock: Event | None


def draw(seed: int, only: list[str]) -> Sequence:
    """`only` restricts the kinds. An expensive one among them is in every sequence."""
    chance, rare = random.Random(seed), RARE_FAULTS + RARE_COMMANDS
    weights = {kind: weight for kind, weight in (FAULTS | COMMANDS).items() if kind in only or not only}
    kinds = chance.choices(list(weights), list(weights.values()), k=chance.randint(4, 6)) if weights else []
    if only:
        kinds += chance.sample(wanted, 1) if (wanted := [kind for kind in rare if kind in only]) else []
    else:
        block, position = divmod(seed, BLOCK)
        index = random.Random(f"block {block}").sample(range(BLOCK), BLOCK)[position]
        kinds += rare[index : index + 1]
    events = sorted(Event(chance.uniform(0, SPAN), kind, chance.getrandbits(32)) for kind in kinds)
    aftershock = Event(chance.uniform(0, 10), chance.choice(["crash_tasks", "election"]), chance.getrandbits(32))
    return Sequence(events, aftershock if aftershock.kind in weights and chance.random() < 0.4 else None)
