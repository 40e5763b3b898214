// Defines what the planning says about a line of a study, and derives the line's plain values.

import DataRows
import Losses
package import Measurement
import Messaging
import Platform
package import Training

/// The checked runs of one line, and what the study adds to them.
package struct StudyEntry {
    /// Only the runs of the table are made. The other lines just have trials.
    package enum Role: Equatable {
        case run, single
        case rival(of: Int)
    }

    /// A model with fewer operations in a step is replayed on one thread. Its workers are no faster than that, and its
    /// trials are too short for them to overlap.
    private static let fewOperations = 2e4
    /// The steps of each worker in a quick study: at least on real threads, so that they overlap, and always on the
    /// virtual clock, whose results must not depend on real time.
    private static let quickSteps = 256.0

    /// One for each seed.
    package let runs: [PreparedRun]
    package let role: Role
    /// The index of the entry that has one worker of this algorithm; nil if that is this entry, or if none is needed.
    package var single: Int?
    package var entersRace = false
    package var hasGivenStep = false
    package var hasGivenRepeats = false
    package var isQuick = false
    package var mayBeTimedFirst = false
    package var scope = StudyScope()
    /// The expected peak memory of the process during the extra runs.
    package var peakBytes = 0
    /// Returns the same runs with another length; nil if their length is given.
    package var shortened: ((ChosenDefaults.Shortening) throws -> [PreparedRun])?
    /// The defaults that a resumed record has for these runs.
    package var stored: ChosenDefaults?

    package init(_ runs: [PreparedRun], role: Role) {
        self.runs = runs
        self.role = role
    }

    /// The index of the run with the lowest seed, whose record gets the results of the trials.
    package var first: Int { runs.indices.min { runs[$0].options.seed < runs[$1].options.seed } ?? 0 }

    /// The plain values of entry `index`. At most `mostAtOnce` of its trials run at the same time.
    static func line(_ index: Int, of entries: [StudyEntry], mostAtOnce: Int) -> StudyLine {
        let entry = entries[index]
        let run = entry.runs[entry.first]
        let problem = run.problem
        let clock = run.options.clock
        let own = Contestant(run)
        var line = StudyLine(single: entry.single ?? index, race: entry.entersRace ? run.identity.ofRace : nil)
        line.runCount = entry.role == .run ? entry.runs.count : 0
        line.seed = run.options.seed
        line.epochRows = Double(problem.rowCount)
        line.fewestRows = own.fewestRows
        line.lengths = ([nil] + entry.shortenings).map(entry.length)
        line.storedLength = entry.stored.map { entry.length(entry.shortened == nil ? nil : $0.shortening) }
        line.isQuick = entry.isQuick
        if entry.isQuick {
            let least = entry.quickLength(of: line)
            // A program's own model, or an emulated network, may be so slow that the budget must cut runs further.
            let longer = line.lengths.filter { $0.rows >= least.rows || run.callsHost || clock.kind.isModel }
            line.lengths = clock.kind.isVirtual ? [least] : longer
        }
        line.mostSeconds = (clock.kind.isVirtual ? nil : run.options.maxSeconds) ?? .infinity
        line.automaticStep = run.needs.stepSize
        line.hasGivenStep = entry.hasGivenStep
        line.isTuned = run.isTuned && !entry.hasGivenStep
        line.repeatCount = entry.scope.repeatCount
        line.hasGivenRepeats = entry.hasGivenRepeats && line.repeatCount > 0
        line.hasControls = entry.scope.explainsRun
        line.isModelled = clock.kind.isModel
        line.mayBeTimedFirst = entry.mayBeTimedFirst
        line.hasTrials = run.needs.mayBeRepeated && own.mayAnneal

        let isPlain = run.needs.isPlainSGDWithDelays && !run.hasHostedParts
        let single = entries[line.single].runs[0].identity.without([.seed, .straggler])
        let hasDelays =
            run.workers > 1 && !run.options.algorithm.facts.isSerial
            || run.identity.without([.seed, .straggler]) != single
        line.hasDelays = hasDelays
        let isSmall = problem.operationsPerRow * Double(run.options.rowsPerUpdate) < fewOperations
        // The delays of a straggler belong to its rows, which a histogram does not show.
        line.isReplayed = isPlain && !run.callsHost && (!hasDelays || isSmall && run.identity[.straggler] == nil)
        line.longestDelay = isPlain && run.needs.hasTwin ? own.longestDelay : 0
        let plain = own.replaying([[0, 1]])
        line.width = (line.isReplayed ? plain : own).width(most: mostAtOnce)
        // With one worker, many algorithms are the same plain SGD, so their trials are made once.
        line.identity = run.identity.ofRace
        line.identity.add((isPlain && !hasDelays ? plain : own).complete(rows: line.lengths[0].rows, step: 1, seed: 0))
        for setting in [.seed, "code", .targetLoss] + (hasDelays ? [.workers, .placement] : []) as [Setting] {
            line.identity[setting] = run.identity[setting]
        }

        // One thread simulates all messages of a collective, and a ring has N for each worker.
        let messages = clock.kind.isVirtual && run.options.algorithm.facts.isDataParallel ? Double(run.workers) : 1
        let ofStep =
            if run.callsHost { 3e5 } else if line.isReplayed || run.needs.isInPlace { 0.0 } else { 1e3 * messages }
        let ofRow = 100 + problem.operationsPerRow / 10
        let judged = Double(problem.summary.test?.rows ?? problem.rowCount) / (own.judgesSample ? 8 : 1)
        line.work = (
            ofRow + ofStep / Double(run.options.rowsPerUpdate),
            1e6 + judged * ofRow / 3 + Double(problem.parameterCount)
        )
        line.target = RaceTarget(
            loss: run.options.targetLoss ?? 0, isOnTestRows: problem.summary.test != nil, isSample: own.judgesSample,
            isGiven: run.options.targetLoss != nil)
        let builtIn = line.isTuned || entry.entersRace ? problem as? any SampledProblem : nil
        line.constantLoss = line.target.isOnTestRows ? builtIn?.constantLoss : builtIn?.constantTrainingLoss
        line.continuesModel = run.options.startParameters != nil
        return line
    }

    /// The length that gives each worker about `quickSteps` steps. A line without runs is only timed, at any length.
    private func quickLength(of line: StudyLine) -> StudyLine.Length {
        let rows = Self.quickSteps * line.fewestRows
        if role != .run { return (nil, min(rows, line.lengths[0].rows)) }
        return line.lengths.first { $0.rows <= rows } ?? line.lengths[line.lengths.count - 1]
    }

    /// Lengths of 2^k epochs below the planned one. With finer steps, noise would give each line another length.
    private var shortenings: [ChosenDefaults.Shortening] {
        guard shortened != nil else { return [] }
        let run = runs[0]
        let atOnce = max(run.options.rowsPerUpdate, run.needs.isInPlace ? run.options.order.rowsPerBlock : 1)
        let mostParts = run.problem.mostEpochParts(workers: run.workers, rowsAtOnce: atOnce)
        let powers = (0...40).map { 1 << $0 }
        let all =
            powers.reversed().map { ChosenDefaults.Shortening(epochs: $0) }
            + powers.filter { 1 < $0 && $0 <= mostParts }.map { ChosenDefaults.Shortening(epochs: 1, epochParts: $0) }
        return all.filter { length($0).rows < 0.75 * run.usualRows }
    }

    private func length(_ shortening: ChosenDefaults.Shortening?) -> StudyLine.Length {
        let epochs = shortening.map { Double($0.epochs) / Double(max(1, $0.epochParts ?? 1)) } ?? .infinity
        let epoch = Double(runs[0].problem.rowCount)
        // Whole minibatches rarely fill whole epochs, which must not keep lines from sharing their trials.
        let planned = runs[0].usualRows / epoch
        let isWhole = abs(planned.rounded() - planned) < 0.01 * planned
        return (shortening, epoch * min(epochs, isWhole ? planned.rounded() : planned))
    }
}
