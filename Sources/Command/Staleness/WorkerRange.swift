// Plans the runs of `staleness` for all its numbers of workers. The main thread uses it.

import CommandOptions
import Datasets
import Experiments
import Platform
import Preparation
import Training

/// The worker counts of one variant, and where the workers of each run.
struct WorkerRange {
    private(set) var counts: [Int]
    /// One thread on each usable core.
    let cores: Placement
    private var places: [(placement: Placement, notices: [String])]
    private let given: GivenOptions

    /// `needed` is the default number of workers if the data determine it.
    init(_ plan: CheckedVariant, on machine: Topology, needed: Int? = nil) throws(InputError) {
        let given = plan.given
        if given.staleness == "off" {
            throw InputError(at: "\(Options.run.staleness)", found: "off", expected: "sampled or exact")
        }
        if plan.data.hasOwnFile, try given.workerCounts()?.count != 1 {
            throw InputError(
                at: plan.data.path ?? "",
                "needs one number of \(Options.run.workers): fewer workers would read fewer files")
        }
        let all = try given.place(workers: nil, on: machine)
        let counts =
            try given.workerCounts() ?? needed.map { [$0] }
            ?? StalenessCommand.usualCounts(of: all.placement.workers.count)
        places = try counts.map { count throws(InputError) in
            given.workersRunElsewhere ? all : try given.place(workers: count, on: machine)
        }
        (self.given, self.counts, cores) = (given, counts, all.placement)
    }

    /// Whether some runs in real time have more workers than cores.
    var takesTurns: Bool { given.clockKind == .native && places.contains { $0.placement.oversubscription > 1 } }

    /// The checked runs, by algorithm, number of workers and seed.
    mutating func series(of loaded: LoadedVariant, _ notes: inout Notes) throws -> [[PreparedRun]] {
        var loaded = loaded
        if let groups = loaded.groups {
            self = try WorkerRange(loaded.plan, on: loaded.machine, needed: groups.count)
        } else if let layout = given.processes, given.workers == nil {
            let most = try loaded.mostWorkers(in: layout)
            counts = StalenessCommand.usualCounts(of: most).filter { $0 <= most }
            places = Array(repeating: places[0], count: counts.count)
        }
        if given.clockKind == .native { loaded.largest = (counts.max() ?? 1, cores.workers.count) }
        // A serial algorithm runs only once, because its result does not depend on the number of workers.
        let used = counts.indices.prefix(loaded.algorithms.allSatisfy(\.facts.isSerial) ? 1 : counts.count)
        // The largest run is the most likely to be impossible, so it is checked first.
        let largestFirst = used.sorted { [counts] in counts[$0] > counts[$1] }
        var series = [[[PreparedRun]]](repeating: [], count: used.count)
        for index in largestFirst {
            series[index] = try loaded.series(workers: counts[index], team: places[index].placement)
        }
        notes.add(loaded.plan.leftOut + places.flatMap(\.notices))
        notes.add(loaded.notes(on: series[largestFirst[0]].map { $0[0] }, withRows: notes.isNew(loaded.rows)))
        if given.clockKind == .native, let most = counts.max(), most > 1, loaded.rows.rowCount < 1_000 * most {
            notes.add(["with under 1,000 rows each, workers may barely overlap, which lowers tau"])
        }
        return loaded.algorithms.enumerated().flatMap { number, algorithm in
            series.prefix(algorithm.facts.isSerial ? 1 : used.count).map { $0[number] }
        }
    }
}
