// Turns the records of earlier versions into today's. No other code knows an earlier shape.

internal import Platform

/// The steps that bring a stored record up to date.
///
/// All records say `schema: 1`, and resuming rewrites their `version`. So each step recognises an old record by its
/// shape, and leaves today's alone. If a record lacks a fact, its property stays nil.
package enum RecordMigration {
    /// Brings one run up to date. The decoder of `RunRecord` calls this, so every reader gets today's shape.
    static func migrate(_ run: inout RunRecord) {
        inferTraits(of: &run)
        markMergeDelay(of: &run)
        markCountsOfGossip(of: &run)
        markSharedCores(of: &run)
        markSampledPoints(of: &run)
        fillBytesSent(of: &run)
        renameRepeats(of: &run)
        nameDefaultRing(of: &run)
        leaveOutDroppedRows(of: &run)
    }

    /// The steps that need all runs of a file, or the lists of algorithms and codecs.
    ///
    /// `respell` returns an identity in today's notation.
    package static func migrate(_ runs: inout [RunRecord], respell: (RunIdentity) -> RunIdentity) {
        completeSpeedUps(of: &runs)
        for index in runs.indices {
            // Until 0.2, an identity held the options as the user had typed them. Such identities cannot be compared.
            // They lack the key `version`, and are dropped.
            runs[index].identity = runs[index].identity.flatMap { $0["version"] == nil ? nil : respell($0) }
        }
    }

    /// Until 0.5, a record had no traits, so they follow from the names of its algorithm, collective and codec.
    /// Newer algorithms do not belong in these lists.
    private static func inferTraits(of run: inout RunRecord) {
        guard run.traits == nil else { return }
        let algorithm = SettingTree(parsing: run.settings.algorithm).name
        let exchange = run.exchange
        let traits = RunTrait.allCases.filter { trait in
            switch trait {
            case .usesAllRows: ["gd", "coordinate-descent"].contains(algorithm)
            case .boundsStaleness: ["ssp", "ringmaster-asgd", "delayed-sgd"].contains(algorithm)
            case .hasServer: ["server", "parameter-server", "fastest-workers"].contains(exchange?.collective)
            case .choosesCollective, .lacksCodecTime, .waitsForHost: false
            case .omitsZeros: exchange?.codec == "nonzeros"
            }
        }
        run.state(Set(traits))
    }

    /// The first records did not say what their staleness counts. With several replicas, it is the merge delay.
    private static func markMergeDelay(of run: inout RunRecord) {
        struct Layout: Codable { let replicas: Int? }
        let layout: Layout? = run.figures["layout"]
        if let replicas = layout?.replicas, replicas > 1 { run.staleness.counts = .mergeDelay }
    }

    /// Until 0.10, `ad-psgd` and `push-sum` stored their own counts as staleness.
    private static func markCountsOfGossip(of run: inout RunRecord) {
        struct Averagings: Codable {}
        // The first records did not name the unit. Today's have the former count as a figure.
        let lacksFigure = run.figures["missedAveragings"] as Averagings? == nil && run.updates > 0
        let isOldPairwise = run.exchange?.collective == "pairwise average" && lacksFigure && run.staleness.all.count > 0
        if isOldPairwise || run.figures["delayUnit"] as String? != nil {
            run.figures["delayUnit"] = String?.none  // Removes the key.
            run.staleness.counts = .averagings
        } else if run.staleness.perNeighbour != nil, SettingTree(parsing: run.settings.algorithm).name == "push-sum" {
            run.staleness.counts = .neighbourAge
        }
    }

    /// Before `takesTurns`, only the CPUs of the workers showed that they shared cores.
    private static func markSharedCores(of run: inout RunRecord) {
        let isMeasured = [.exact, .sampled].contains(run.staleness.method)
        // A run that exchanges no messages has no modelled clock.
        let isNative = run.exchange.map { $0.clock == "native" } ?? true
        guard run.staleness.takesTurns == nil, isMeasured, isNative else { return }
        let cpus = run.settings.cpus.prefix(max(0, run.settings.workers)).compactMap(\.self)
        if Set(cpus).count < cpus.count { run.staleness.takesTurns = true }
    }

    /// Before a point had `sampledRows`, all points of a run used the run's sample.
    private static func markSampledPoints(of run: inout RunRecord) {
        guard run.test == nil, let rows = run.sampledRows, run.points.allSatisfy({ $0.sampledRows == nil }) else {
            return
        }
        for index in run.points.indices { run.points[index].sampledRows = rows }
    }

    /// Before a point had `bytesSent`, a record had only the mean bytes of an update.
    private static func fillBytesSent(of run: inout RunRecord) {
        guard let mean = run.exchange?.bytesPerIteration, mean > 0 else { return }
        for (index, point) in run.points.enumerated() where point.bytesSent == nil {
            run.points[index].bytesSent = Int(exactly: (Double(point.updates) * mean).rounded())
        }
    }

    /// Until 0.9, records listed the option `--repeats` as `pairs`.
    private static func renameRepeats(of run: inout RunRecord) {
        guard let repeats = run.settings.options?.removeValue(forKey: "pairs") else { return }
        run.settings.options?["repeats"] = repeats
    }

    /// Until 0.9, an identity left out the default AllReduce of a modelled network, which was the ring.
    private static func nameDefaultRing(of run: inout RunRecord) {
        // Only a modelled network has a latency.
        guard let exchange = run.exchange, exchange.latencySeconds != nil, exchange.collective == "ring-allreduce"
        else { return }
        run.identity?[.collective] = exchange.collective
    }

    /// Until 0.9, the samples included dropped gradients, and `appliedShare` gave the share of the others.
    private static func leaveOutDroppedRows(of run: inout RunRecord) {
        guard let share: Double = run.exchange?.figures["appliedShare"] else { return }
        run.exchange?.figures["appliedShare"] = Double?.none  // Removes the key.
        run.samples = UInt64(exactly: (Double(run.samples) * share).rounded()) ?? run.samples
        run.samplesPerSecond *= share
    }

    /// Until 0.5, a speed-up counted only updates, and `--straggler` slowed its single worker, too.
    private static func completeSpeedUps(of runs: inout [RunRecord]) {
        let singles = runs.filter { $0.settings.workers == 1 && $0.samplesPerSecond > 0 }
        for (index, run) in runs.enumerated() where run.speedUp != nil && run.speedUp?.inRowsPerSecond == nil {
            let single = singles.first { isSingleWorker($0, of: run) }
            runs[index].speedUp?.inRowsPerSecond = single.map { run.samplesPerSecond / $0.samplesPerSecond }
            runs[index].speedUp?.hasSlowedBaseline = run.identity?[.straggler] != nil
        }
    }

    private static func isSingleWorker(_ single: RunRecord, of run: RunRecord) -> Bool {
        single.settings.algorithm == run.settings.algorithm && single.settings.seed == run.settings.seed
            && single.varied == run.varied
    }
}
