import Kernels
import Measurement
import Messaging
import Platform
import TestSupport
import Testing

@testable import Training

/// local-sgd with an adaptive period, with sampled workers, and under faults.
@Suite struct FederatedTests: GossipTests {
    private func federation(_ share: Double, workers: Int) throws -> SampledAverage {
        var settings = try NamedSettings(name: "local-sgd", settings: "participants=\(share)", at: "test")
        let plan = RunPlan(
            problem: TargetProblem(rows: workers, width: 4), workers: workers, options: TrainingOptions())
        return try #require(try SampledAverage(&settings, for: plan))
    }

    @Test(arguments: ["native", "virtual", "wall"])
    func `an adaptive period falls in proportion to the mean gradient`(clock: String) throws {
        let gradients = try RowGradients(3)
        var (x, anchor) = (gradients.start, gradients.start[0])
        var period = 8
        var alone = 0
        var measured = 0
        var (norms, periods): ([Double], [Int]) = ([], [])
        for _ in 0..<60 {
            x = sum(x, -0.05, gradients(x))
            (alone, measured) = (alone + 1, measured + 1)
            guard alone == period else { continue }
            (x, alone) = (Models(repeating: mean(x), count: 3), 0)
            guard measured >= 8 else { continue }
            let moved = sum(x, -1, [anchor])[0].reduce(0) { $0 + $1 * $1 }.squareRoot()
            norms.append(moved / Double(measured))
            (anchor, measured) = (x[0], 0)
            period = min(period, Int((8 * norms.last! / norms[0]).rounded(.up)))
            periods.append(period)
        }
        #expect(Set(periods).count >= 4)
        let (result, models) = try run("local-sgd:period=adaptive,first=8", workers: 3, steps: 60) {
            ($0.clock, $0.stepSize) = (clockOptions(clock), StepSize(0.05))
        }
        expect(models, x, clock)
        #expect(result.record.exchange?.figures["finalPeriod"] == period)
    }

    @Test func `every set of workers is drawn equally often`() throws {
        let federation = try federation(0.4, workers: 5)
        var counts: [[Int]: Int] = [:]
        for round in 0..<3_000 { counts[federation.draw.clients(inRound: UInt64(round)), default: 0] += 1 }
        // The standard deviation of a count is 16.
        #expect(counts.count == 10 && counts.allSatisfy { $0.key.count == 2 && abs($0.value - 300) < 65 })
    }

    @Test(arguments: ["native", "virtual", "wall"], [(0.4, ""), (1, "loss:0.3+stop:1:4:7"), (0.6, "loss:0.3")])
    func `the server averages the models that arrive from the drawn workers`(clock: String, kind: (Double, String))
        throws
    {
        let gradients = try RowGradients(5)
        let faults = kind.1.isEmpty ? Faults.none : try Faults(parsing: kind.1, ranks: 5, seed: 1)
        let federation = kind.0 < 1 ? try federation(kind.0, workers: 5) : nil
        var (x, server) = (gradients.start, gradients.start[0])
        var (computed, lost) = (0, 0)
        for t in UInt64(0)..<20 {
            // Worker 1 has missed the means of steps 5 and 8.
            if t == 11 && faults.isStopped(1, round: 10) { x[1] = server }
            let drawn = federation?.draw.clients(inRound: t / 3) ?? Array(0..<5)
            for n in drawn where !faults.isStopped(n, round: t) {
                x[n] = sum([x[n]], -Self.gamma, [gradients(of: n, at: x[n])])[0]
                computed += 1
            }
            guard t % 3 == 2 else { continue }
            let arrived = drawn.filter { faults.passage(from: $0, to: 5, round: t) == .arrives }
            lost += drawn.count - arrived.count
            if !arrived.isEmpty { server = mean(arrived.map { x[$0] }) }
            for n in 0..<5 where faults.passage(from: 5, to: n, round: t) == .arrives { x[n] = server }
        }
        let (result, models) = try run("local-sgd:period=3,participants=\(kind.0)", workers: 5, steps: 20) {
            $0.clock = clockOptions(clock)
            $0.faults = faults
            $0.evaluationsPerEpoch = 1
        }
        expect(models, x, "\(clock) \(kind)")
        #expect(result.record.samples == computed && (lost > 0) == !faults.isNone)
    }

    @Test(arguments: ["native", "virtual", "wall"], ["participants=0.2", "period=adaptive,first=5"])
    func `time limits and divergence end the run, whichever workers were drawn`(clock: String, settings: String) throws
    {
        let limited = try run("local-sgd:\(settings)", workers: 5, steps: 100_000) {
            ($0.clock, $0.maxSeconds) = (clockOptions(clock), 0.02)
        }
        #expect(limited.result.record.status == .timeLimit)
        let diverged = try run("local-sgd:\(settings)", workers: 5, steps: 60) {
            ($0.clock, $0.stepSize) = (clockOptions(clock), StepSize(1e6))
        }
        #expect(diverged.result.record.status == .diverged)
    }

    @Test func `a trace means the same as its stops`() throws {
        let scratch = try Scratch()
        var stream = RandomStream(seed: 4)
        let stops = (0..<30).map { _ in
            [stream.next(upperBound: 4), stream.next(upperBound: 90), 1 + stream.next(upperBound: 12)]
        }
        func lines(_ separator: String) -> [String] { stops.map { $0.map { "\($0)" }.joined(separator: separator) } }
        let path = try scratch.file("away", "worker,from,rounds\n" + lines(",").joined(separator: "\n"))
        let trace = try Faults(parsing: "trace:\(path)", ranks: 5, seed: 1)
        let listed = try Faults(parsing: lines(":").map { "stop:" + $0 }.joined(separator: "+"), ranks: 5, seed: 1)
        for rank in 0...5 {
            for t in UInt64(0)..<110 { #expect(trace.isStopped(rank, round: t) == listed.isStopped(rank, round: t)) }
        }
        let found = try run("dsgd", workers: 5, steps: 20) { $0.faults = trace }.models
        #expect(try found == run("dsgd", workers: 5, steps: 20) { $0.faults = listed }.models)
        #expect(try found != run("dsgd", workers: 5, steps: 20).models)
    }

    @Test func `any trace is read or refused with its file`() throws {
        let scratch = try Scratch()
        let words = ["0", "1", "4", "5", "-1", "2.5", "4294967295", "4294967296", "nan", "x", "#", "\n", "\n0 1 2\n"]
        var stream = RandomStream(seed: 5)
        var refused = 0
        for _ in 0..<300 {
            let text = (0..<stream.next(upperBound: 5)).map { _ in words.randomElement(using: &stream)! }
            let path = try scratch.file("away", text.joined(separator: " "))
            do throws(InputError) { _ = try Faults(parsing: "trace:\(path)", ranks: 5, seed: 1) } catch {
                #expect(error.place.hasPrefix(path))
                refused += 1
            }
        }
        #expect((100..<300).contains(refused))
    }

    @Test(
        arguments: ["native", "virtual"],
        ["local-sgd:period=3", "dsgd", "push-sum", "relay-sum", "quasi-global-momentum"])
    func `a stopped worker is not in the kept model`(clock: String, algorithm: String) throws {
        let faults = try Faults(parsing: "stop:3:0:100000", ranks: 4, seed: 1)
        let (result, models) = try run(algorithm, workers: 4, steps: 20) {
            $0.clock = clockOptions(clock)
            $0.faults = faults
            $0.evaluationsPerEpoch = 1
        }
        let present = models.prefix(3).map { $0.map(Double.init) }
        expect([result.parameters], [mean(present)], algorithm)
        #expect(abs(try #require(result.record.points.last?.consensusDistance) - distance(present) / 3) < 1e-6)
    }

    @Test func `workers that were not drawn are not in the kept model`() throws {
        let drawn = try federation(0.4, workers: 5).draw.clients(inRound: 6)
        let (result, models) = try run("local-sgd:period=3,participants=0.4", workers: 5, steps: 20)
        expect([result.parameters], [mean(drawn.map { models[$0].map(Double.init) })], "drawn")
    }

    @Test func `each evaluation counts the workers of its own step, however far others are ahead`() throws {
        let faults = try Faults(parsing: "stop:3:2:4+stop:0:8:3+stop:1:9:9+stop:2:9:9+stop:3:10:9", ranks: 4, seed: 1)
        let losses = try ["native", "virtual"].map { clock in
            try run("local-sgd:period=5", workers: 4, steps: 20) {
                $0.clock = clockOptions(clock)
                $0.faults = faults
                $0.evaluationsPerEpoch = 1
            }.result.record.points.map(\.loss)
        }
        #expect(losses[0] == losses[1])
    }

    @Test func `if all workers are away, those that left last count`() {
        var absences = [Absence](repeating: Absence(), count: 3)
        for (rank, first) in [UInt64(0), 4, 4].enumerated() {
            for t in first..<6 { absences[rank].add(step: t) }
        }
        #expect(Absence.participants(absences, after: 6) == [1, 2])
        #expect(Absence.participants(absences, after: 7) == [0, 1, 2])
    }

    @Test func `an adaptive period measures each gradient over its own steps`() throws {
        let (x, anchor) = (try Vector(count: 1), try Vector(count: 1))
        (x[0], anchor[0]) = (0, 0)
        var period = AdaptivePeriod(first: 8)
        var periods: [Int] = []
        // Eight steps of 0.5 along each of these gradients.
        for gradient in [Float(4), 4, 3, 1] {
            for _ in 0..<8 { period.note(step: 0.5) }
            x[0] -= 4 * gradient
            period.note(average: x, anchor: anchor)
            periods.append(period.steps)
        }
        #expect(periods == [8, 8, 6, 2])
    }
}
