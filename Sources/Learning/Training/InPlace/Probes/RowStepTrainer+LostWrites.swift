// Counts the writes that workers on one shared model lose. Runs on the coordinator's thread, after the run.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// The result of one pass that counts writes to single coordinates.
struct WriteCount: Equatable {
    /// The largest number of passes. On idle cores, the first one nearly always resembles the run.
    private static let mostPasses = 3

    let written: UInt64
    let lost: Double
    /// How much the workers ran at the same time: `StalenessSampler.concurrentUpdates` per update.
    let overlap: Double

    /// Returns the first pass whose workers overlap about as much as those of the run; nil if none does.
    ///
    /// Workers lose writes mainly while they run at the same time. On a busy machine, a short pass may get all cores or
    /// only one, whatever the run got. Its count then says nothing about the run.
    static func first(
        withOverlap runOverlap: Double, of pass: () throws(InputError) -> WriteCount?
    ) throws(InputError) -> WriteCount? {
        for _ in 0..<mostPasses {
            guard let count = try pass() else { return nil }
            let tolerance = max(0.01, runOverlap / 5)
            if abs(count.overlap - runOverlap) <= tolerance { return count }
        }
        return nil
    }
}

extension RowStepTrainer {
    /// With at most this many rows, no coordinate gets more writes than a float can count.
    private static var mostCountedRows: Double { 0x1p22 }

    /// Adds the share of lost writes to the result of a run that trained for `seconds`. Overwrites the model.
    func countLostWrites(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        guard let sampler, !run.plan.options.attached.isTrial, status != .interrupted, seconds > 0, updates > 0 else {
            return
        }
        let shareOfRun = min(1, secondsToCount(after: seconds) / seconds)
        let rows = min(Self.mostCountedRows, max(1, shareOfRun * Double(result.samples)))
        // A straggler can stall for longer than the run took, so the passes get a deadline, with a second to spare.
        let deadline = monotonicNanoseconds(in: 1 + secondsToCount(after: seconds))
        let overlap = sampler.concurrentUpdates(workers) / Double(updates)
        let count = try WriteCount.first(withOverlap: overlap) { () throws(InputError) in
            monotonicNanoseconds() < deadline ? try countWrites(rows: rows, deadline: deadline) : nil
        }
        if run.stop.isRequested { return }
        result.staleness.lostUpdateSamples = count?.written ?? 0
        result.staleness.lostUpdateRate = count.map { $0.lost / Double($0.written) }
    }

    /// Makes a pass over about `rows` rows on a model of zeros. Returns nil if nothing was written.
    ///
    /// The workers run the same loop on the same rows as in training, but each write adds the constant
    /// `countedWrite`. The sum of the model then shows how many writes have survived. Watching single writes during the
    /// run would not do: the atomic instruction that detects a loss also makes it rarer.
    func countWrites(rows: Double, deadline: UInt64?) throws(InputError) -> WriteCount? {
        guard let sampler, !run.stop.isRequested else { return nil }
        let rowCount = Double(run.problem.rowCount)
        let segment = Segment(
            index: 0, count: min(mostSegments, max(1, Int(rowCount / rows))), stepSize: run.stepSize.during(epoch: 0),
            deadline: deadline, stop: run.stop)

        let longestRow = run.problem.capabilities.sparseRows?.mostRunsPerRow ?? run.model.count
        let widest = max(longestRow, run.problem.outputCount)
        let ones = try PageBuffer<Float>(count: widest)
        unsafe ones.pointer.update(repeating: 1, count: widest)
        run.model.copyChanges(from: try SharedParameters(count: run.model.count), team: run.team)
        for worker in workers { unsafe worker.beginCountingWrites(ones: ones.pointer) }
        let before = (updates: updates, concurrent: sampler.concurrentUpdates(workers))
        for epoch in 0..<max(1, Int(rows / rowCount)) where epoch == 0 || !segment.isOver {
            _ = train(segment, order: nil) {}
        }
        withExtendedLifetime(ones) {}

        let written = workers.reduce(0) { $0 + $1.countedWrites }
        guard written > 0 else { return nil }
        let sum = Blocks.sum(of: run.model.count) { [model = run.model] block in
            block.reduce(0.0) { $0 + Double(model[$1]) }
        }
        let survivingWrites = sum / Double(countedWrite)
        return WriteCount(
            written: written, lost: Double(written) - survivingWrites,
            overlap: (sampler.concurrentUpdates(workers) - before.concurrent) / Double(updates - before.updates))
    }

    /// The length of the pass: a twentieth of the run, or a fifth if measuring is its purpose. A pass of under 10 ms
    /// would vary too much, and one of over 0.1 s would add no precision.
    private func secondsToCount(after seconds: Double) -> Double {
        min(0.1, max(0.01, seconds / (run.plan.options.needsStaleness ? 5 : 20)))
    }
}
