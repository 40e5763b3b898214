// Says how far apart a benchmark's CPUs were, and what happened when that changed. The main thread uses this code.

import Benchmarks
import Measurement
import Platform
import Reporting

extension Placement {
    /// A line that names the CPUs of the first and the last worker, and their distance. Empty for one worker.
    func distanceLine(in harness: BenchHarness) -> String {
        guard workers.count > 1, let first = workers.first, let last = workers.last else { return "" }
        guard let a = first.cpu, let b = last.cpu else {
            return "the workers are not pinned, so their distance varies\n"
        }
        let subject = workers.count == 2 ? "the workers" : "the first and the last worker"
        let place = a == b ? "share CPU \(a)" : "are on CPUs \(a) and \(b), \(CoreLatencies.Distance(first, last).text)"
        let lineSeconds = harness.distanceLogs.first?.states?.usual.lineSeconds
        let time = lineSeconds.map { "; a cache line takes \(Quantity.seconds($0))" } ?? ""
        return "\(subject) \(place)\(time)".wrapped() + "\n"
    }
}

extension BenchmarkResult {
    /// Adds the distances to the record: the times that a cache line takes between two CPUs. The host of a virtual
    /// machine can change them by moving cores, so a log has a `usual` state and possibly an `other`. After a change,
    /// this also adds a note for each pair of CPUs, and a warning about rows that lack a round at the usual distance.
    mutating func addDistances(of logs: [DistanceLog], rows: [some PlacedBenchRow]) {
        let commonStates = rows.allSatisfy { $0.compared == nil } ? logs.first?.states : nil
        body = body.merging([
            "cacheLineSeconds": commonStates?.usual.lineSeconds,
            "otherCacheLineSeconds": commonStates?.other?.lineSeconds,
        ])
        for log in logs {
            let rowsOnTheseCPUs = rows.filter { row in
                // Unless placements are compared, all rows ran on the same CPUs.
                guard let placement = row.compared else { return true }
                return [placement.workers.first?.cpu, placement.workers.last?.cpu] == log.cpus
            }
            if let note = Self.note(on: log, rowsOnTheseCPUs) { notes.append(note) }
        }
        let names = rows.filter { !$0.isComparable }.map(\.summary.name).distinct
        if !names.isEmpty {
            warnings.append(
                "the distance between the CPUs changed, and some rows of \(names.abridged) have no round at the usual "
                    + "distance. Their times are not comparable; try more --rounds")
        }
    }

    private static func note(on log: DistanceLog, _ rows: [some PlacedBenchRow]) -> String? {
        guard let states = log.states, states.usual.rounds.count < log.count else { return nil }
        var note =
            "the distance between CPUs \(log.cpus[0]) and \(log.cpus[1]) changed. The results use the "
            + "\(states.usual.rounds.count) of \(log.count) timings in which a cache line took "
            + Quantity.seconds(states.usual.lineSeconds)
        guard let other = states.other else { return note }
        note += ". In \(other.rounds.count), it took \(Quantity.seconds(other.lineSeconds))"
        let pairs = rows.compactMap { row in row.otherDistanceSeconds.map { (row: row.summary, seconds: $0) } }
        func change(_ pair: (row: Row, seconds: Double)) -> Double {
            max(pair.seconds / pair.row.seconds, pair.row.seconds / pair.seconds)
        }
        guard let largest = pairs.max(by: { change($0) < change($1) }) else { return note }
        return note + ", and \(largest.row.name) at \(Quantity.bytes(largest.row.bytes)) took "
            + "\(Quantity.seconds(largest.seconds)) instead of \(Quantity.seconds(largest.row.seconds))"
            + (pairs.count > 1 ? ". That is the largest change of any row" : "")
    }
}
