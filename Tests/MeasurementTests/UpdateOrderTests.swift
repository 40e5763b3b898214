import Measurement
import Testing

@Suite struct UpdateOrderTests {
    /// Updates by random workers. One update in `other` has a random staleness, so its read may lie in an earlier
    /// segment. For the remaining updates, the worker reads right after its previous update.
    private func random(_ count: Int, workers: Int, seed: UInt64, other: Int = 1) -> [(worker: Int, tau: Int)] {
        var state = seed
        func next(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        var last = Array(repeating: -1, count: workers)
        return (0..<count).map { t in
            let (worker, any) = (next(workers), next(min(t, next(10) == 0 ? 200 : 5) + 1))
            defer { last[worker] = t }
            return (worker, next(other) == 0 ? any : t - last[worker] - 1)
        }
    }

    @Test(arguments: [1, 2, 5, 256], [1, 3, 100, 1 << 30])
    func `segments put together are the whole run`(workers: Int, other: Int) throws {
        let updates = random(3_000, workers: workers, seed: UInt64(workers), other: other)
        let order = UpdateOrder(workers: workers)
        let traces = try (0..<workers).map { _ in try UpdateTrace(capacity: 3_000) }
        for end in [0, 1, 500, 501, 2_000, 2_999, 3_000] {
            for t in Int(traces[0].start)..<end {
                traces[updates[t].worker].append(t: UInt64(t), tau: UInt64(updates[t].tau))
            }
            order.merge(traces, end: UInt64(end))
        }
        var expected = [[UInt64]](repeating: Array(repeating: 0, count: workers), count: workers)
        var underWay = [Int](repeating: 0, count: 3_000)
        for (t, update) in updates.enumerated() {
            for version in t - update.tau..<t { expected[update.worker][updates[version].worker] += 1 }
            for version in t - update.tau...t { underWay[version] += 1 }
        }
        #expect(order.delayedBy == expected && order.covered == 3_000)
        #expect(order.mostUnderWay == underWay.max())
    }

    @Test(arguments: [1, 2, 5, 20])
    func `workers that read behind their updates need no look at each`(workers: Int) throws {
        let updates = random(3_000, workers: workers, seed: 7, other: 1 << 40)
        let order = UpdateOrder(workers: workers)
        // The traces have no room for all updates of the third segment. After it, the first update of each worker is
        // not covered.
        let traces = try (0..<workers).map { _ in try UpdateTrace(capacity: 1_100 / workers) }
        for trace in traces { trace.firstRead = 0 }
        var covered: [Int] = []
        for (begin, end) in [(0, 1), (1, 900 / workers), (900 / workers, 2_500), (2_500, 2_501), (2_501, 3_000)] {
            var known = end
            for t in begin..<end {
                traces[updates[t].worker].append(t: UInt64(t), tau: UInt64(updates[t].tau))
            }
            for (worker, trace) in traces.enumerated() where !trace.isComplete {
                let last = (begin..<end).filter { updates[$0].worker == worker }[trace.count - 1]
                known = min(known, last + 1)
            }
            #expect((known < end) == (begin == 900 / workers))
            covered += (begin..<known).filter { begin < 2_500 || $0 - updates[$0].tau > 2_500 }
            order.merge(traces, end: UInt64(end))
        }
        var expected = [[UInt64]](repeating: Array(repeating: 0, count: workers), count: workers)
        var underWay = [Int](repeating: 0, count: 3_000)
        for t in covered {
            for version in t - updates[t].tau..<t { expected[updates[t].worker][updates[version].worker] += 1 }
            for version in t - updates[t].tau...t { underWay[version] += 1 }
        }
        #expect(order.delayedBy == expected && order.covered == covered.count)
        #expect(order.mostUnderWay == underWay.max())
    }

    @Test func `what is noted of an update to come counts with the segment that has it`() throws {
        let order = UpdateOrder(workers: 2)
        let traces = try (0..<2).map { _ in try UpdateTrace(capacity: 10) }
        // Each update has two gradients. Only one gradient of update 2 arrives before the segment ends.
        for (worker, t) in [(0, 0), (1, 0), (0, 1), (1, 1), (1, 2)] { traces[worker].append(t: UInt64(t), tau: 0) }
        order.merge(traces, end: 2)
        #expect(order.covered == 4)
        traces[0].append(t: 2, tau: 0)
        order.merge(traces, end: 3)
        #expect(order.covered == 6)
    }

    @Test func `what has no room is not in the matrix, and what is in it is right`() throws {
        let updates = random(1_000, workers: 2, seed: 9)
        let order = UpdateOrder(workers: 2)
        let traces = try (0..<2).map { _ in try UpdateTrace(capacity: 100) }
        for end in [150, 1_000] {
            for t in Int(traces[0].start)..<end {
                traces[updates[t].worker].append(t: UInt64(t), tau: UInt64(updates[t].tau))
            }
            #expect(traces.allSatisfy(\.isComplete) == (end == 150))
            order.merge(traces, end: UInt64(end))
        }
        // The matrix covers the updates until one of the traces is full. Each trace has room for a hundred updates of
        // the second segment.
        var last = [150, 150]
        var known = 1_000
        for worker in 0..<2 {
            let own = (150..<1_000).filter { updates[$0].worker == worker }
            last[worker] = own[99] + 1
            known = min(known, last[worker])
        }
        var expected = [[UInt64]](repeating: [0, 0], count: 2)
        for t in 0..<known {
            for version in t - updates[t].tau..<t { expected[updates[t].worker][updates[version].worker] += 1 }
        }
        #expect(order.covered == UInt64(known) && order.delayedBy == expected)
        // The next segment is covered again.
        traces[1].append(t: 1_000, tau: 0)
        traces[0].append(t: 1_001, tau: 1)
        order.merge(traces, end: 1_002)
        expected[0][1] += 1
        #expect(order.covered == UInt64(known) + 2 && order.delayedBy == expected)
    }

    @Test func `what went over time stays within some hundreds of parts`() {
        let recorder = StalenessRecorder()
        var overTime = StalenessOverTime()
        for part in 0..<3_000 {
            recorder.record(UInt64(part % 2), count: 2)
            overTime.note(updates: UInt64(2 * part + 2), [recorder])
        }
        let periods = overTime.summary
        #expect((256...512).contains(periods.count) && periods.reduce(0) { $0 + $1.count } == 6_000)
        #expect(periods[periods.count - 1].updates == 6_000)
        #expect(periods.dropLast().allSatisfy { $0.mean == 0.5 })
    }

    @Test(arguments: [1, 512, 513, 514, 1_024, 1_025, 3_000])
    func `joined periods cover equally many evaluations, up to the last update of the last`(evaluations: Int) {
        // Between two evaluations there are 4 updates, of which some are recorded, with a staleness from 0 to 6.
        let stretches = (0..<evaluations).map { k in
            let count = k % 5 == 4 ? 0 : 1 + k % 3
            return (updates: UInt64(4 * k + 4), count: UInt64(count), sum: UInt64(count * (k % 7)))
        }
        var overTime = StalenessOverTime()
        var (count, sum) = (UInt64(0), UInt64(0))
        for stretch in stretches {
            (count, sum) = (count + stretch.count, sum + stretch.sum)
            overTime.note(updates: stretch.updates, count: count, sum: sum)
        }
        // The smallest power of two that gives at most 512 periods.
        var length = 1
        while evaluations > 512 * length { length *= 2 }
        var expected: [StalenessSummary.Period] = []
        for first in stride(from: 0, to: evaluations, by: length) {
            let own = stretches[first..<min(first + length, evaluations)]
            let count = own.reduce(UInt64(0)) { $0 + $1.count }
            let sum = own.reduce(UInt64(0)) { $0 + $1.sum }
            expected.append(
                StalenessSummary.Period(
                    updates: own[own.endIndex - 1].updates, count: count,
                    mean: count > 0 ? Double(sum) / Double(count) : nil))
        }
        #expect(overTime.summary == expected)
    }

    @Test func `an estimated sum that falls between two evaluations counts as no staleness`() {
        var overTime = StalenessOverTime()
        for (updates, sum) in [(10, 20), (20, 19), (30, 25)] as [(UInt64, UInt64)] {
            overTime.note(updates: updates, count: updates, sum: sum)
        }
        #expect(overTime.summary.map(\.mean) == [2, 0, 0.5])
    }
}
