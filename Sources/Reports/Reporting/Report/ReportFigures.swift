// Chooses the figures that `relaxed report` draws.

internal import Measurement
package import Platform
package import SwitchModel

/// All figures of some records.
package struct ReportFigures: Sendable {
    let records: [StoredRecord]
    private(set) var groups: [RunGroup]
    /// The loss at which figures draw a horizontal line. Default: the target of the runs.
    package var targetLoss: Double?
    /// The settings that vary between otherwise equal runs.
    let swept: [SweptSetting]
    /// The timelines of `simulate` records. `isRing` marks a single ring AllReduce.
    let timelines: [(title: String, timeline: Timeline, isRing: Bool)]

    /// Throws if the runs differ in their training rows, test rows or objective, because their losses cannot be
    /// compared. A log has no losses, so it fits any runs.
    package init(_ records: [StoredRecord]) throws(InputError) {
        self.records = records
        let runs = records.flatMap { record in record.runs.map { (run: $0, path: record.path) } }
        let first = runs.first { !$0.run.isOfLog }
        for (run, path) in runs {
            // `keptPoint` is the index of the evaluation whose model the run returned.
            guard run.points.indices.contains(run.keptPoint) else {
                throw InputError(at: path, found: "a run without its kept point", expected: "a record of training runs")
            }
            if let first, !run.isOfLog, let difference = run.difference(from: first.run) {
                throw InputError(
                    at: path, found: "runs on \(difference.found)",
                    expected: "\(difference.expected), as in \(first.path): their losses cannot be compared")
            }
        }
        groups = RunGroup.all(records)
        swept = SweptSetting.all(in: groups)
        var timelines: [(String, Timeline, Bool)] = []
        for record in records {
            guard let events = record.content.events else { continue }
            let isRing = record.content.pattern == Pattern.ringAllReduce.rawValue && record.content.overlap == nil
            timelines.append((record.path, try record.timeline(of: events), isRing))
        }
        self.timelines = timelines
    }

    /// The report with only those runs that `isIncluded` accepts. They keep their names and colours.
    func only(_ isIncluded: (RunRecord) -> Bool) -> ReportFigures {
        var part = self
        part.groups = groups.compactMap { $0.filter(isIncluded) }
        return part
    }

    /// All figures that have something to draw.
    package var all: [Figure] {
        staleness + ProgressMeasure.allCases.flatMap(progress) + sweeps + training + ratios + benches + latencies
            + networkFigures
    }

    /// The speed-up in time to the target, the excess loss, the cost of staleness, the mean tau against N, and its
    /// distribution.
    var staleness: [Figure] {
        let costs = [speedUpToTarget] + excessLosses + otherStalenessCosts + [stalenessCost]
        let ofTau = [
            stalenessByWorkers, stalenessHistogram, scaledStaleness, scaledOverlap, stalenessTail, stalenessLaws,
        ]
        return (costs + ofTau).filter { !$0.isEmpty }
    }

    /// The measure against each axis for which at least one run has data.
    func progress(of measure: ProgressMeasure) -> [Figure] {
        ProgressAxis.allCases.map { figure(measure, against: $0) }.filter { !$0.isEmpty }
    }

    /// The figures on tuning, speed-ups, consensus, delays and predicted times.
    var training: [Figure] {
        let ofDelays = [stalenessDistribution, mergeDelay, stalenessPerServer, stalenessOverTime] + delays
        return ([tuning, speedUp, speedUpToLoss, consensus] + ofDelays + [predictions]).filter { !$0.isEmpty }
    }

    /// The figure with this name. If there is none, the error lists all names.
    package func figure(named name: String, at option: String) throws(InputError) -> Figure {
        let all = all
        if name == "tau" { return try figure(named: stalenessHistogram.name, at: option) }
        if let figure = all.first(where: { $0.name == name }) { return figure }
        let transposed = results.lazy.flatMap { heatMaps(of: $0, isTransposed: true) }
        if let figure = transposed.first(where: { $0.name == name }) { return figure }
        if name == speedUpToTarget.name {
            throw InputError(
                at: option, found: "fewer than two worker counts with a time to the target",
                expected:
                    "a study with several \(Setting.workers), enough \(Setting("budget")) and no \(Setting("quick"))")
        }
        if name == scaledOverlap.name {
            throw InputError(
                at: option, found: "no run with an overlap above 0",
                expected: "hogwild with several workers on one model; under a lock, staleness-scaled shows the same")
        }
        guard !all.isEmpty || !timelines.isEmpty else {
            throw InputError(
                at: option, found: "records without figures", expected: "records of relaxed train, staleness or bench")
        }
        if verb == "staleness",
            swept.contains(where: { ["speed-up-by-\($0.name)", "rows-needed-by-\($0.name)"].contains(name) })
        {
            throw InputError(
                at: "\(option) \(name)", "needs times to the target; give the study a larger --budget, and no --quick")
        }
        throw InputError(at: option, unknown: name, expected: all.map(\.name) + timelineNames)
    }

    /// The timeline with this name. Its `title` is the path of its record. The names are `timeline`, `timeline-2` and
    /// so on.
    package func timeline(named name: String) -> (title: String, timeline: Timeline, isRing: Bool)? {
        timelineNames.firstIndex(of: name).map { timelines[$0] }
    }

    var timelineNames: [String] { timelines.indices.map { $0 == 0 ? "timeline" : "timeline-\($0 + 1)" } }
}

extension RunRecord {
    /// Why the losses of two runs cannot be compared; nil if they can.
    fileprivate func difference(from other: RunRecord) -> (found: String, expected: String)? {
        func rows(_ data: Data) -> String { "\(data.name) (\(Quantity.grouped(data.rows)) rows)" }
        func testRows(_ run: RunRecord) -> String { run.test.map { "test rows \(rows($0))" } ?? "no test rows" }
        // Compare the data by checksum, because the same rows may have different file names. A problem from C or Python
        // has the checksum 0, which proves nothing.
        let checksum = identity?[RunIdentity.data]
        let hasSameRows = checksum != nil && checksum != "0" && checksum == other.identity?[RunIdentity.data]
        let rowPairs = hasSameRows ? [] : [(rows(train), rows(other.train)), (testRows(self), testRows(other))]
        let objectives = ("objective \(lossName)", "objective \(other.lossName)")
        let haveSameLoss = isLogLossOfTwoClasses && other.isLogLossOfTwoClasses
        return (rowPairs + (haveSameLoss ? [] : [objectives])).first { $0.0 != $0.1 }
    }

    /// The objective without the layers of a neural network, which do not change what the loss means.
    private var lossName: String {
        network == nil ? settings.objective : String(settings.objective.prefix { $0 != " " })
    }

    /// Whether the loss is logistic, or a softmax of two classes. Only two classes have an AUC.
    private var isLogLossOfTwoClasses: Bool {
        let hasTwoClasses = network?.outputs == 2 || points.contains { $0.auc != nil }
        return lossName == "logistic" || (lossName == "softmax" && hasTwoClasses)
    }
}

extension StoredRecord {
    /// Rebuilds the timeline of a record of `simulate`. Throws if its events are impossible.
    fileprivate func timeline(of events: [Event]) throws(InputError) -> Timeline {
        var cost = try NetworkCost(
            latencySeconds: content.latencySeconds ?? 0, secondsPerMegabyte: content.secondsPerMegabyte ?? 0,
            ports: content.ports.flatMap(PortSemantics.init) ?? .occupied)
        if let lines = content.links {
            cost = NetworkCost(
                try NetworkLinks(TextLines(lines.joined(separator: "\n"), name: path)), ports: cost.ports)
        }
        let ranks = max(content.ranks ?? 0, (events.flatMap { [$0.from, $0.to] }.max() ?? 0) + 1)
        let mostRanks = 1 << 16
        let areEventsValid = events.allSatisfy { $0.from >= 0 && $0.to >= 0 && $0.at <= $0.start && $0.start <= $0.end }
        guard areEventsValid, ranks <= mostRanks else {
            throw InputError(
                at: path, found: "events with impossible ranks or times", expected: "events from relaxed simulate")
        }
        let passages = events.map { event in
            Passage(
                Posting(at: event.at, from: event.from, to: event.to, megabytes: event.megabytes),
                Switch.Reservation(start: event.start, end: event.end))
        }
        return Timeline(recorded: passages, ranks: ranks, cost: cost)
    }
}
