// Counts the writes that workers on one shared model lose. Runs on the coordinator's thread, after the run.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Platform

extension RowStepTrainer {
    /// With at most this many rows, no coordinate gets more writes than a float can count.
    private static var mostCountedRows: Double { 0x1p22 }

    /// Adds the share of lost writes to the result of a run that trained for `seconds`. Overwrites the model.
    ///
    /// The workers make a short extra pass on a model of zeros. They run the same loop on the same rows, but each write
    /// adds a constant. The sum of the model then shows how many writes have survived. Watching single writes during
    /// the run would not do: the atomic instruction that detects a loss also makes it rarer.
    func countLostWrites(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        guard sampler != nil, status != .interrupted, seconds > 0, result.samples > 0 else { return }
        let rowCount = Double(run.problem.rowCount)
        let share = min(1, secondsToCount(after: seconds) / seconds)
        let rows = min(Self.mostCountedRows, max(1, share * Double(result.samples)))
        // A straggler can stall for much longer than the time limit has let the run last.
        let deadline = monotonicNanoseconds(in: 1 + secondsToCount(after: seconds))
        let segment = Segment(
            index: 0, count: min(mostSegments, max(1, Int(rowCount / rows))), stepSize: run.stepSize.during(epoch: 0),
            deadline: deadline, stop: run.stop)

        let widest = run.problem.capabilities.sparseRows?.largestRow.parameters ?? run.model.count
        let ones = try PageBuffer<Float>(count: widest)
        unsafe ones.pointer.update(repeating: 1, count: widest)
        run.model.copyChanges(from: try SharedParameters(count: run.model.count), team: run.team)
        for worker in workers { unsafe worker.beginCountingWrites(ones: ones.pointer) }
        for pass in 0..<max(1, Int(rows / rowCount)) where pass == 0 || !segment.isOver {
            _ = train(segment, order: nil) {}
        }
        withExtendedLifetime(ones) {}

        let written = workers.reduce(0) { $0 + $1.countedWrites }
        guard written > 0, !run.stop.isRequested else { return }
        let sum = Blocks.sum(of: run.model.count) { [model = run.model] block in
            block.reduce(0.0) { $0 + Double(model[$1]) }
        }
        result.staleness.lostUpdateSamples = written
        result.staleness.lostUpdateRate = 1 - sum / Double(countedWrite) / Double(written)
    }

    /// The length of the pass: a twentieth of the run, or a fifth if measuring is its purpose. A pass of under 5 ms
    /// would show little but the start of its threads, and one of over 0.1 s would add no precision.
    private func secondsToCount(after seconds: Double) -> Double {
        min(0.1, max(0.005, seconds / (run.plan.options.needsStaleness ? 5 : 20)))
    }
}
