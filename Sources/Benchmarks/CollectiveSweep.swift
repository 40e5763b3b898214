// Measures one collective over a sweep of sizes. The main thread creates a sweep, and the workers' threads run it.

import Collectives
package import Messaging
package import Platform
package import SwitchModel
import Synchronization

/// Times a collective. Before each iteration, the ranks rewrite their vectors, wait for each other, and compute.
package struct CollectiveSweep: Sendable {
    package let collective: SweptCollective
    /// The number of workers, without a dedicated server.
    let workers: Int
    let clock: FabricClock
    let computeSeconds: Double
    let straggler: Straggler
    /// The sizes of the vectors in bytes.
    let sizes: [Int]
    /// The number of timed iterations for each size.
    package var iterations: [Int] = []
    package let warmups: Int
    package let isChecked: Bool
    /// The number of messages and computations in the timeline, which only the virtual clock records.
    let keptEvents: Int
    /// After this time and five iterations, the remaining iterations of a size are skipped.
    package var secondsPerSize = Double.infinity
    /// The processes among which the ranks are divided; nil for this process alone.
    package var processes: RankLayout?

    package init(
        collective: SweptCollective, workers: Int, clock: FabricClock, computeSeconds: Double, straggler: Straggler,
        sizes: [Int], warmups: Int, isChecked: Bool, keptEvents: Int
    ) {
        (self.collective, self.workers, self.clock) = (collective, workers, clock)
        (self.computeSeconds, self.straggler, self.sizes) = (computeSeconds, straggler, sizes)
        (self.warmups, self.isChecked, self.keptEvents) = (warmups, isChecked, keptEvents)
    }

    /// The last iteration of one size. Relaxed: rank 0 sets it before the barrier that begins this iteration.
    private final class LastIteration: Sendable { let number = Atomic(Int.max) }

    /// The measurements of one rank at one size.
    private struct Times {
        var starts: [Double] = []
        var ends: [Double] = []
        var late: [Double] = []
        var copySeconds: [Double] = []
        var wrong = 0

        init() {}

        init(from message: inout ControlMessage) {
            (starts, ends, copySeconds, wrong) = (
                message.takeAll(), message.takeAll(), message.takeAll(), message.take()
            )
        }

        func add(to message: inout ControlMessage) {
            for values in [starts, ends, copySeconds] { message.add(all: values) }
            message.add(wrong)
        }
    }

    /// The steps of the straggler model that belong to the timed iterations of `sizes[size]`.
    package func steps(size: Int) -> Range<UInt64> {
        let before = iterations[..<size].reduce(0, +) + (size + 1) * warmups
        return UInt64(before)..<UInt64(before + iterations[size])
    }

    /// The number of further vectors that a rank needs: two for the vectors of its neighbours in a ring exchange,
    /// otherwise one as the target of the memcpy measurement. Modelled clocks need none.
    private var others: Int { clock.isModel ? 0 : collective == .ringExchange ? 2 : 1 }

    /// The approximate memory for the ranks' vectors and the messages between them.
    package var memoryBytes: Int {
        let vectors = 1 + others + (clock.isModel ? 1 : 0)
        return min(collective.ranks(workers: workers), processes?.ranksPerProcess ?? .max) * vectors
            * (sizes.max() ?? 0)
    }

    /// Predicts with the switch model how long each of these steps of the straggler model takes, in seconds. It lasts
    /// from the common beginning until all computations have finished and the last message has arrived.
    package func predictedSeconds(_ pattern: Pattern, over cost: NetworkCost, bytes: Int, steps: Range<UInt64>)
        -> [Double]
    {
        func seconds(_ step: UInt64) -> Double {
            let chunks = VectorChunks(elements: bytes / 4, count: pattern.chunks(workers: workers))
            let rounds = ComputingPrograms(
                communication: PatternPrograms(pattern, workers: workers, chunks: chunks),
                computeSeconds: (0..<workers).map { straggler.factor(rank: $0, step: step) * computeSeconds })
            let timeline = Timeline(running: rounds, cost: cost, keepingPassages: false)
            return max(timeline.lastEnd, rounds.computeSeconds.max() ?? 0)
        }
        return straggler.isDrawn ? steps.map(seconds) : Array(repeating: seconds(0), count: steps.count)
    }

    /// Runs all sizes. `predicted` has the predicted median time of each; nil on the native clock. `placement` is
    /// that of this process's ranks; nil if it has none. Of several processes, only process 0 gets rows.
    package func run(placement: Placement?, predicted: [Double]?) throws -> (rows: [CollectiveRow], timeline: Timeline?)
    {
        let fabric = try Fabric(
            count: collective.ranks(workers: workers), clock: clock, straggler: straggler, placement: placement,
            keptEvents: keptEvents, processes: processes)
        let team = try clock.isVirtual ? nil : placement.map(WorkerTeam.init)
        let lasts = sizes.map { _ in LastIteration() }
        var times = try fabric.run(on: team) { communicator in
            var times: [Times] = []
            let vector = try PageBuffer<Float>(count: sizes.max()! / 4, hugePages: true)
            let room = try PageBuffer<Float>(count: others * (sizes.max()! / 4), hugePages: true)
            for ((size, count), last) in zip(zip(sizes, iterations), lasts) {
                let part = unsafe FloatVector(start: vector.pointer, count: size / 4)
                let neighbours = unsafe (0..<others).map {
                    unsafe FloatVector(start: room.pointer + $0 * (sizes.max()! / 4), count: size / 4)
                }
                var time = try unsafe measure(communicator, part, neighbours: neighbours, count, last)
                if !clock.isModel {
                    time.copySeconds = try unsafe measureCopy(
                        communicator, from: part, to: neighbours[0], time.ends.count)
                }
                if isChecked {
                    time.wrong = try unsafe collective.countWrong(communicator, part, workers: workers)
                }
                times.append(time)
            }
            return times
        }
        if let group = processes?.group {
            var message = ControlMessage(times.count)
            for time in times.joined() { time.add(to: &message) }
            times = try group.gather(message).flatMap { message in
                var message = message
                return (0..<message.take(Int.self)).map { _ in sizes.map { _ in Times(from: &message) } }
            }
            if !group.isLeader { return ([], nil) }
        }
        let rows = sizes.indices.map { i in
            row(of: times.map { $0[i] }, bytes: sizes[i], predictedSeconds: predicted?[i])
        }
        return (rows, fabric.timeline)
    }

    private func row(of ranks: [Times], bytes: Int, predictedSeconds: Double?) -> CollectiveRow {
        let iterations = ranks[0].starts.indices
        let seconds = iterations.map { i in
            clock.isModel
                ? ranks.map { $0.ends[i] }.max()! - ranks.map { $0.starts[i] }.min()!
                : ranks.map { $0.ends[i] - $0.starts[i] }.reduce(0, +) / Double(ranks.count)
        }
        let copies = ranks.map { Samples($0.copySeconds).p50Seconds }.max()!
        return CollectiveRow(
            algorithm: collective, workers: workers, bytes: bytes, iterations: iterations.count,
            seconds: Samples(seconds),
            lateSeconds: ranks[0].late.isEmpty ? [] : iterations.map { i in ranks.map { $0.late[i] }.max()! },
            wrong: isChecked ? ranks.map(\.wrong).reduce(0, +) : nil,
            copyBytesPerSecond: bytes > 0 && copies > 0 ? Double(bytes) / copies : nil,
            predictedSeconds: predictedSeconds)
    }

    private func measure(
        _ communicator: Communicator, _ vector: FloatVector, neighbours: [FloatVector], _ count: Int,
        _ last: LastIteration
    ) throws -> Times {
        var times = Times()
        times.starts.reserveCapacity(count)
        times.ends.reserveCapacity(count)
        for iteration in -warmups..<count {
            // Without this barrier, ranks that finish early would rewrite their vectors while the others still need the
            // processors to meet the modelled times.
            if clock.isModel { try communicator.barrier() }
            unsafe vector.update(repeating: Float((communicator.rank + 1) * (1 + (iteration & 7))))
            if processes != nil {
                if iteration == 4 { try agree(on: last, after: times, communicator) }
            } else if communicator.rank == 0, iteration >= 4,
                times.ends[iteration - 1] - times.starts[0] > secondsPerSize
            {
                last.number.store(iteration, ordering: .relaxed)
            }
            let start = try communicator.beginTogether()
            if computeSeconds > 0, communicator.rank < workers {
                try communicator.compute(seconds: computeSeconds) {}
            }
            let end: Double
            if collective == .library {
                // Only the call itself counts, not the way to the service thread and back.
                end = start + (unsafe communicator.libraryAllReduce(vector))
            } else {
                try unsafe collective.perform(communicator, vector, neighbours: neighbours)
                end = communicator.now
            }
            if iteration < 0 { continue }
            times.starts.append(start)
            times.ends.append(end)
            if case .wall = clock { times.late.append(communicator.largestLatenessSeconds) }
            if iteration >= last.number.load(ordering: .relaxed) { break }
        }
        return times
    }

    /// Across processes, rank 0 chooses the last iteration from the times of the first ones, and sends it to all.
    private func agree(on last: LastIteration, after times: Times, _ communicator: Communicator) throws {
        let each = (times.ends[times.ends.count - 1] - times.starts[0]) / Double(times.ends.count)
        var number = [Float(min(secondsPerSize / each, 1e7))]
        try unsafe number.withUnsafeMutableBufferPointer { try unsafe communicator.broadcast($0) }
        last.number.store(Int(number[0]), ordering: .relaxed)
    }

    /// Times a memcpy of the vector, the limit for a collective, while all workers copy.
    private func measureCopy(
        _ communicator: Communicator, from source: FloatVector, to target: FloatVector, _ count: Int
    ) throws -> [Double] {
        var seconds: [Double] = []
        for iteration in 0..<min(count, 200) + 2 {
            unsafe source.update(repeating: Float(iteration))
            try communicator.barrier()
            let start = communicator.now
            unsafe UnsafeMutableRawBufferPointer(target).copyMemory(from: UnsafeRawBufferPointer(source))
            if iteration >= 2 { seconds.append(communicator.now - start) }
        }
        return seconds
    }
}

/// A communication pattern before which each worker computes. A dedicated server does not compute.
private struct ComputingPrograms: RankPrograms {
    let communication: PatternPrograms
    /// The time that each worker computes.
    let computeSeconds: [Double]

    var rankCount: Int { communication.rankCount }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        guard step == 0 else { return communication.operation(of: rank, at: step - 1) }
        return .compute(seconds: rank < computeSeconds.count ? computeSeconds[rank] : 0)
    }
}
