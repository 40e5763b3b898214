// Describes a configuration of a study in plain values, so that tests can script it.

import Measurement

/// What is known about a configuration (one algorithm with N workers) before the study begins. README.md in this folder
/// defines the study's terms.
struct ConfigPlan {
    /// The rows of a long run. `shortening` is nil for the planned length.
    typealias Length = (shortening: ChosenDefaults.Shortening?, rows: Double)

    /// Configurations with the same identity share their table of losses.
    var identity = RunIdentity()
    /// The index of the configuration that has one worker of this algorithm, and no delays.
    var single = 0
    /// Configurations with the same value race to one target loss; nil if this one does not race.
    var raceKey: RunIdentity?
    /// The configurations of one algorithm, with any N, have the same value.
    var algorithm = ""
    var workers = 1
    /// For an alternative: the index of the configuration whose cores it uses in another way.
    var alternativeTo: Int?
    /// The number of long runs, one for each seed. An alternative has none, nor has a single worker outside the table.
    var runCount = 1
    /// The lowest seed of the runs. The seeds of the trials follow from it.
    var seed: UInt64 = 1

    /// The rows of an epoch, and of one step of each worker.
    var epochRows = 1.0
    var fewestRows = 1.0
    /// The planned length of the long runs, followed by the shorter ones that the budget may choose.
    var lengths: [Length] = []
    /// Whether the user has left the length to the study.
    var hasOpenLength = false
    /// The rows of `TauRuns.updates` updates; nil if its long runs measure tau.
    var rowsOfTauRun: Double?
    /// The length that a resumed record has fixed.
    var storedLength: Length?
    /// The user's limit on the real time of a run.
    var mostSeconds = Double.infinity

    /// The step size `auto`.
    var automaticStep = 1.0
    /// Whether the user has chosen the step size, or a way to find it.
    var hasGivenStep = false
    /// Whether the study finds the step size of the long runs.
    var isTuned = false
    /// The repeats of each long run.
    var repeatCount = 0
    /// Whether the user has chosen their number.
    var hasGivenRepeats = false
    var hasControls = false
    /// Whether the study only measures its tau and speed.
    var isQuick = false
    /// Whether the study has added it for that purpose, next to configurations that it may study fully.
    var isOnlyTimed = false

    /// Whether the clock is modelled (`wall` or `virtual`).
    var isModelled = false
    var isVirtual = false
    /// Whether real threads pad their gradients in the long runs and the timings. Trials never do.
    var isPadded = false
    /// Whether trials may run before a host program has seen the plan.
    var mayBeTimedFirst = true
    /// Whether the step size can fall to 0 within a run of any length.
    var hasTrials = true
    /// False for one worker that uses fresh gradients.
    var hasDelays = true
    /// Whether one thread makes the trials, with the delays of the workers.
    var isReplayed = false
    /// Whether a replay only guides the search, because it lacks the lost and unfinished writes of the real threads.
    var needsRealTrials = false
    /// The longest delay that a replay can simulate; 0 unless the algorithm is plain SGD.
    var longestDelay: UInt64 = 0
    /// How many trials can run at the same time.
    var width = 1
    /// How many trials that differ only in their step sizes share one pass over the rows, on one thread.
    var stepsPerPass = 1
    /// The time of a trial by counted work, which is the same on every machine.
    var work: TimeEstimates.Pace = (1e-7, 1e-3)
    /// The same for a long run, which is never replayed.
    var workOfRun: TimeEstimates.Pace = (1e-7, 1e-3)

    /// Says on which rows the trials are evaluated. Its `loss` has a meaning only if the user has given it.
    var target = RaceTarget(loss: 0, isOnTestRows: true, isSample: false, isGiven: false)
    /// The loss of the best constant prediction; nil for a program's own model.
    var constantLoss: Double?
    /// Whether training starts from a given model.
    var continuesModel = false

    /// Whether counted work chooses the length of the runs, so that it does not depend on the machine.
    var hasCountedLength: Bool { isVirtual && hasOpenLength }

    /// A step size far below `auto`, for runs that must not diverge, because they would then end early.
    var safeStep: Double { automaticStep / 16 }

    /// On the virtual clock, the machine's speed must not change a run. Given repeats need their tuned baseline.
    var mustBeTuned: Bool { isTuned && (isVirtual || hasGivenRepeats) }

    /// Whether the choice of the lengths may drop its tuning. On the virtual clock, only counted work may decide that.
    var mayBeLeftUntuned: Bool { isTuned && !hasGivenRepeats && (!isVirtual || hasCountedLength) }
}
