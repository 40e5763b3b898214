// Defines the columns of a staleness study. The terminal, the page and the exported tables all take theirs from here,
// so that a quantity has one value everywhere.

import Measurement
import Platform

/// One quantity of each algorithm and N.
struct StudyColumn {
    let header: String
    /// What the legend says about the column.
    var meaning: String?
    /// Whether the cells are aligned as text, and not as numbers.
    var isText = false
    /// Nil if the configuration has no such value. A column without any value is left out.
    let cell: (StudiedConfig) -> String?

    var layout: TextTable.Column { isText ? .text(header) : .number(header) }

    static var workers: StudyColumn {
        StudyColumn(header: "N") { config in
            config.record.settings.knownWorkers.map {
                "\($0)" + (config.tookTurns ? StalenessRemarks.oversubscriptionMark : "")
            }
        }
    }

    // MARK: Staleness

    static var ofTau: [StudyColumn] {
        [
            workers, StudyColumn(header: "mean", cell: \.meanTauText),
            StudyColumn(header: "p99") { $0.p99Tau.map(Quantity.whole) },
            StudyColumn(header: "max") { $0.maxTau.map(Quantity.whole) },
        ]
    }

    static var ofOverlap: [StudyColumn] {
        [
            StudyColumn(header: "overlap") { $0.overlap.map { Quantity.short($0.mean, error: 0) } },
            StudyColumn(header: "its p99") { $0.overlap.map { Quantity.whole($0.p99) } },
        ]
    }

    static let meaningOfOverlap =
        "overlap: the mean if writes in flight count, too. Under a lock, it equals tau."

    static var ofTauInDetail: [StudyColumn] {
        let interrupted = "the part of the mean tau that arose while the operating system had paused the worker"
        let lost =
            "the share of the writes to a shared model that another worker overwrote. An extra pass counts them, "
            + "and the share is unknown if its workers overlapped much more or less than in the run"
        return [
            StudyColumn(header: "median tau") { $0.tau(atShare: 0.5).map(Quantity.whole) },
            ofRuns("interrupted", interrupted) { runs in
                Quantity.mean(ofSome: runs.map(\.staleness.parts?.interruption.meanUpdates)) {
                    Quantity.fixed($0, decimals: 3)
                }
            },
            ofRuns("lost", lost) {
                StalenessTable.lostWrites(of: $0.map(\.staleness))?.replacing("?", with: "unknown")
            },
        ]
    }

    // MARK: What the workers gain

    /// The columns that compare with the best single worker.
    static var ofGains: [StudyColumn] {
        [
            StudyColumn(header: "rows per second") { $0.speedOverBaseline.map(Quantity.times) },
            StudyColumn(header: "rows needed") { config in
                let mark = config.hasReplayedRaces ? "~" : ""
                return config.timeToTarget.map {
                    $0.own.isLowerBound
                        ? "over " + mark + Quantity.bound($0.rowsNeeded.value) : mark + Quantity.times($0.rowsNeeded)
                }
            },
            StudyColumn(header: "time to target", isText: true) { config in
                guard config.wasOnlyTimed else { return Standing(config)?.cell }
                return config.isAlternative ? "not tested; faster at other N" : "not tested"
            },
        ]
    }

    /// What the cells of `ofGains` leave unexplained.
    static func remarks(onGainsOf configs: [StudiedConfig]) -> [String?] {
        let names = configs.filter { !$0.isAlternative }.map(\.algorithm).distinct.joined(separator: ",")
        // A named algorithm would get its own default batch size.
        let onUnnamed = configs.first { $0.wasOnlyTimed && !$0.isAlternative }.map {
            "To test \($0.algorithm), too: \(Setting.algorithm) \(names) \(Setting.batchSize) \($0.record.settings.batchSize)"
        }
        return [
            onUnnamed,
            configs.contains { Standing($0)?.showsInterval == true } ? Standing.meaningOfUndecided : nil,
            configs.contains(where: \.hasReplicas) ? StudiedConfig.meaningOfReplicas : nil,
            configs.contains(where: \.hasReplayedRaces) ? StudiedConfig.meaningOfReplayed : nil,
        ]
    }

    /// The columns of the speed. `configs` decides what the legend says.
    static func ofSpeed(_ configs: [StudiedConfig]) -> [StudyColumn] {
        [
            StudyColumn(header: "rows/s") { $0.rowsPerSecond.map { Quantity.count($0) } },
            StudyColumn(header: "speed-up", meaning: "rows/s over \(singleWorker(of: configs))") { config in
                config.speedUp.map { Quantity.times(MeasuredRatio($0)) }
            },
        ]
    }

    /// The legend's phrase for the worker that the speed-up compares with. It says whether a straggler slowed it.
    private static func singleWorker(of configs: [StudiedConfig]) -> String {
        let single = "worker of the same algorithm"
        guard configs.contains(where: { $0.record.identity?[.straggler] != nil }) else { return "one \(single)" }
        let singles = configs.filter { $0.workers == 1 }.flatMap(\.runs)
        let hasTimedAlone = configs.contains { $0.repeats.first?.oneWorker?.rowsPerSecond != nil || $0.timings != nil }
        let isUndisturbed = hasTimedAlone || singles.allSatisfy { $0.undisturbedRowsPerSecond != nil }
        return isUndisturbed ? "one undisturbed \(single)" : "one \(single), which \(Setting.straggler) slows, too"
    }

    /// The updates after which a target ended the runs. Their step size was not tuned for reaching it soon, so they
    /// need more rows than the trials do.
    static var stoppedAfter: StudyColumn {
        StudyColumn(header: "stopped after", meaning: "the updates after which the target ended this run") { config in
            guard config.runs.contains(where: \.hasTarget) else { return nil }
            return config.updatesToTarget.map { Quantity.count($0) } ?? "missed"
        }
    }

    // MARK: The trials

    /// The columns on the trials: the runs with which the study has searched for the rows needed.
    static var ofTrials: [StudyColumn] {
        func column(_ header: String, _ meaning: String?, _ cell: @escaping (RowsToTarget) -> String?) -> StudyColumn {
            StudyColumn(header: header, meaning: meaning) { ($0.timeToTarget?.own).flatMap(cell) }
        }
        return [
            column("rows", nil) { ($0.isLowerBound ? "over " : "") + $0.text },
            column("step size", "at the start of such a run; it falls linearly to 0") {
                Quantity.shortest($0.stepSize, digits: 4)
            },
            column("seeds", nil) { $0.seeds.map { "\($0)" } },
            column("replayed", "whether one thread made these runs, with the measured delays of the N workers") {
                $0.isReplayed ? "yes" : "no"
            },
            StudyColumn(header: "tolerated tau", meaning: "the simulated constant delay that doubles the rows needed") {
                $0.race?.toleratedDelay.map { ($0.isLowerBound ? "over " : "") + $0.text }
            },
        ]
    }

    // MARK: The long runs

    private static func ofRuns(_ header: String, _ meaning: String? = nil, _ cell: @escaping ([RunRecord]) -> String?)
        -> StudyColumn
    {
        StudyColumn(header: header, meaning: meaning) { $0.runs.isEmpty ? nil : cell($0.runs) }
    }

    static var ofRuns: [StudyColumn] {
        [
            ofRuns("batch size") { "\($0[0].settings.batchSize)" }, ofRuns("step size") { $0[0].settings.stepSize },
            ofRuns("length") { $0[0].lengthText },
            ofRuns("time") { Quantity.seconds(.mean(of: $0.map(\.seconds))) }, stoppedAfter,
        ]
    }

    /// The loss comes from the repeats, if there are any, so that it agrees with the excess loss.
    static func loss(like first: RunRecord) -> StudyColumn {
        StudyColumn(header: RunColumn.loss(of: first).header(for: first)) { config in
            guard let run = config.runs.first else { return nil }
            if (run.lacksTuning || run.isOnlyTimed) && run.status != .interrupted { return "untuned" }
            if config.divergedRuns == config.repeatCount { return "diverged" }
            if config.divergedRuns > 0 { return "\(config.divergedRuns)/\(config.repeatCount) diverged" }
            guard let loss = config.loss, !config.repeatedLosses.isEmpty else {
                return RunSummary(ofAll: config.runs).text(of: .loss(of: run), \.mean)
            }
            return QualityFields.lossText(run.points[0])(loss)
        }
    }

    static func ofScores(like first: RunRecord) -> [StudyColumn] {
        func column(_ header: String, _ value: @escaping (TrainingPoint) -> Double?) -> StudyColumn {
            ofRuns(header) { runs in
                let values = runs.compactMap { $0.status == .diverged ? nil : value($0.kept) }
                return values.count == runs.count ? Quantity.number(.mean(of: values)) : nil
            }
        }
        let training = first.test == nil ? [] : [column("train loss", \.trainLoss)]
        return training + [column("accuracy", \.accuracy), column("AUC", \.auc), column("R2", \.r2)]
    }

    static func ofExcessLoss(like first: RunRecord) -> [StudyColumn] {
        // A table of ratings shows the root of the mean squared error.
        let loss = first.points[0].rmse == nil ? "loss" : "squared error"
        let sameSteps = first.varied?[Setting.stepSize.name] == nil ? "" : ", at the same step size"
        let excessLoss = "excess \(loss) over one worker on equally many rows, of the same algorithm\(sameSteps)"
        let cost = "the part of the excess loss that a twin avoids: a copy of the run with fresh gradients"
        return [
            StudyColumn(header: "excess loss", meaning: excessLoss) { config in
                config.workers > 1 && config.divergedRuns > 0
                    ? "diverges" : config.excessLoss.map { LossPercent.cell($0.ratio) }
            },
            StudyColumn(header: "staleness cost", meaning: cost) { config in
                if ExcessLossVerdict(config)?.divergesFromStaleness == true { return "diverges" }
                return config.cost.map { LossPercent.cell($0.ratio) }
            },
        ]
    }
}

extension RunRecord {
    /// A phrase such as `5 epochs` or `cut to 1/16 of an epoch`.
    var lengthText: String {
        if status != .completed, let done = points.last?.epoch {
            return "ended after \(Quantity.shortest(done, digits: 2)) epochs"
        }
        if let cut = defaults?.shortening { return cut.text }
        let given = RunIdentity.settingsOfLength.compactMap { setting -> String? in
            let singularName = String(setting.name.dropLast())
            return settings.options?[setting.name].flatMap { Int($0) }.map { Quantity.plural($0, singularName) }
        }
        return given.last ?? Quantity.plural(settings.epochs, "epoch")
    }
}

extension ChosenDefaults.Shortening {
    /// A phrase such as `cut to 1/16 of an epoch`.
    var text: String {
        let part = epochParts.map { "1/\($0)" } ?? maxSeconds.map(Quantity.seconds)
        return "cut to " + (part.map { "\($0) of an epoch" } ?? Quantity.plural(epochs, "epoch"))
    }
}
