import Datasets
import Glibc
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import RateFixtures
import SwitchModel
import Testing

@testable import Training

/// Compares delayed-sgd with its equation in a plain loop. Also tests its delay laws and the theory of constant delays.
@Suite struct DelayedSGDTests {
    private func run(
        _ problem: any MinibatchProblem, law: String, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions(Algorithm(DelayedSGD.self, settings: "law=\(law)"))
        options.order = .shuffled
        options.batchSize = 2
        options.stepSize = StepSize(0.05)
        options.epochs = 3
        options.keepsUpdateLog = true
        change(&options)
        return try trainingRun(problem, workers: 1, options).run()
    }

    static let laws = ["constant:0", "constant:7", "uniform:2-9", "geometric:0.7", "cyclic:5", "constant:1000000"]

    @Test(arguments: laws, [FabricClock.native, .virtual(try! NetworkCost(latencySeconds: 1, secondsPerMegabyte: 1))])
    func `models match the equation, and the staleness follows the delay law`(
        law: String, clock: FabricClock
    ) throws {
        let problem = TargetProblem(rows: 60, width: 5)
        let result = try run(problem, law: law) {
            $0.clock.kind = clock
            $0.clock.computeSeconds = clock.isModel ? 1e-3 : nil
            $0.evaluationsPerEpoch = 7
        }
        let parsed = try DelayLaw(parsing: law, at: "here")
        let sampler = try RowSampler(
            .shuffled, rowCount: 60, rank: 0, workers: 1, seed: 1, batchSize: 2, name: "targets")
        var models = [problem.start.map(Double.init)]
        var delays: [UInt64: UInt64] = [:]
        for t in 0..<90 {
            let tau = min(t, parsed.delay(UInt64(t), seed: 1))
            delays[UInt64(tau), default: 0] += 1
            sampler.advance()
            let old = models[t - tau]
            models.append(
                old.indices.map { i in
                    models[t][i] - 0.05 * sampler.chosen.reduce(0) { $0 + problem.gradient(of: $1, at: old, i) } / 2
                })
        }
        #expect(result.record.updates == 90 && result.record.status == .completed && result.record.deterministic)
        for (a, b) in zip(result.parameters, models[90]) { #expect(abs(Double(a) - b) < 1e-5) }
        let found = result.record.staleness
        #expect(found.method == .exact)
        if clock.isModel {
            // The gradient of step t begins when version t - tau is new, and is applied at the end of the step. Each step takes 1 ms.
            let seconds = delays.reduce(0.0) { $0 + 1e-3 * Double(($1.key + 1) * $1.value) } / 90
            #expect(abs(try #require(found.meanSecondsUnderWay) - seconds) < 1e-9)
        }
        #expect(found.all.histogram.reduce(into: [:]) { $0[$1[0]] = $1[1] } == delays)
        #expect(result.updateLog.allSatisfy { $0.readVersion <= $0.writeVersion } && result.updateLog.count == 90)
        #expect(try run(problem, law: law).parameters == result.parameters)
    }

    @Test func `without delay it equals the serial reference bit for bit, on sparse rows with clipping and warm-up`()
        throws
    {
        let rows = try fewRows(90, features: 40)
        let problem = LinearProblem(objective: LinearObjective(loss: .logistic, l2: 0.01), train: rows)
        func change(_ options: inout TrainingOptions) {
            options.stepRule.clipNorm = 0.4
            options.stepRule.warmUpEpochs = 1.5
        }
        let delayed = try run(problem, law: "constant:0", change)
        let plain = try dataParallelRun(problem, .serialReference, workers: 1) {
            $0.stepSize = StepSize(0.05)
            $0.epochs = 3
            change(&$0)
        }.run()
        #expect(delayed.parameters == plain.parameters && delayed.parameters.contains { $0 != 0 })
        #expect(try run(problem, law: "constant:3", change).parameters != plain.parameters)
    }

    @Test(arguments: laws, [1, 3]) func `gradients of few coordinates give the model of whole vectors`(
        law: String, batch: Int
    ) throws {
        let rows = try classificationRows(90, features: 300)
        let linear = LossKind.allCases.map { LinearProblem(objective: LinearObjective(loss: $0), train: rows) }
        let problems = linear + [try SoftmaxProblem(train: topicRows(90, features: 300))] as [any MinibatchProblem]
        for problem in problems {
            let sparse = try run(problem, law: law) { $0.batchSize = batch }
            let whole = try run(WithDenseSteps(problem), law: law) { $0.batchSize = batch }
            let largest = whole.parameters.map(abs).max() ?? 0
            #expect(
                largest > 0 && zip(sparse.parameters, whole.parameters).allSatisfy { abs($0 - $1) <= 2e-5 * largest })
            #expect(sparse.record.staleness.all == whole.record.staleness.all)
            #expect(sparse.updateLog.map(\.readVersion) == whole.updateLog.map(\.readVersion))
        }
    }

    @Test func `a diverging run ends after the same step with gradients of few coordinates`() throws {
        let problem = LinearProblem(
            objective: LinearObjective(loss: .squared), train: try classificationRows(90, features: 300))
        let records = try [nil, 1e30].map { limit in
            try run(problem, law: "constant:3") {
                $0.epochs = 100
                $0.stepSize = StepSize(1e10)
                $0.stepRule.clipNorm = limit
            }.record
        }
        #expect(records[0].status == .diverged && records[1].status == .diverged)
        #expect(records[0].updates == records[1].updates)
    }

    @Test func `delays depend on the seed and have the mean of their law`() throws {
        for (text, mean, deviation) in [
            ("uniform:3-11", 7.0, 2.582), ("geometric:0.9", 9.0, 9.487), ("poisson:6.25", 6.25, 2.5),
            ("negative-binomial:12:6", 12, 6),
        ] {
            let law = try DelayLaw(parsing: text, at: "here")
            let draws = (0..<4_000).map { law.delay(UInt64($0), seed: 5) }
            let found = Double(draws.reduce(0, +)) / 4_000
            #expect(abs(found - mean) < 4 * deviation / 4_000.squareRoot() && abs(law.mean - mean) < 1e-9)
            #expect(draws.max()! <= law.largest && draws == (0..<4_000).map { law.delay(UInt64($0), seed: 5) })
            #expect(draws != (0..<4_000).map { law.delay(UInt64($0), seed: 6) })
        }
        let cyclic = try DelayLaw(parsing: "cyclic:3", at: "here")
        #expect((0..<7).map { cyclic.delay($0, seed: 1) } == [0, 1, 2, 0, 1, 2, 0])
        for text in ["4\n0\n17\n\n", "tau\r\n4.0\r\n\r\n0.0\r\n17.0\r\n", "4;\n0;\n;\n17;\n"] {
            #expect(try DelayTrace.delays(TextLines(text, name: "f")) == [4, 0, 17])
        }
    }

    @Test(arguments: ["constant:9", "geometric:0.8", "poisson:7", "negative-binomial:12:3", "binomial:9:15"])
    func `the fit recovers the law of a run`(text: String) throws {
        let record = try run(TargetProblem(rows: 60, width: 1), law: text) {
            $0.epochs = 300
            $0.stepSize = StepSize(1e-3)
        }.record
        let fit = try #require(record.staleness.fit)
        let (found, given) = (try #require(fit.law).split(separator: ":"), text.split(separator: ":"))
        #expect(found[0] == given[0] && fit.distance < 0.04)
        for (a, b) in zip(found, given).dropFirst() { #expect(abs(Double(a)! / Double(b)! - 1) < 0.06, "\(fit)") }
    }

    @Test func `a table gives each delay its share of the draws`() {
        let table = DelayTable(taus: [2, 5, 90], weights: [1, 0, 3])
        #expect([0, 0.249, 0.25, 0.999].map(table.quantile) == [2, 2, 90, 90])
        #expect(table.mean == 68 && table.largest == 90)
    }

    @Test func `staleness that is not recorded is not reported as 0`() throws {
        let problem = TargetProblem(rows: 20, width: 2)
        #expect(try run(problem, law: "constant:3") { $0.staleness = .off }.record.staleness.method == .off)
    }

    @Test func `past models count, so that a run whose models do not fit is refused`() throws {
        var options = TrainingOptions(Algorithm(DelayedSGD.self, settings: "law=constant:1000000"))
        options.epochs = 1_000_000
        let error = #expect(throws: InputError.self) {
            try TrainingRun.check(
                problem: TargetProblem(rows: 2, width: 2_000_000), workers: 1, evaluators: 1, options: options)
        }
        #expect(error?.found.contains("2000000 parameters") == true)
    }

    @Test(arguments: [
        "", "constant", "constant:-1", "constant:1.5", "constant:1000001", "uniform:3", "uniform:5-4", "uniform:-1-4",
        "geometric:1", "geometric:-0.1", "geometric:0.99999999", "cyclic:0", "cyclic", "contsant:3",
        "trace:/no/such/file", "8", "poisson", "poisson:-1", "poisson:999999", "negative-binomial:8",
        "negative-binomial:8:0",
    ])
    func `invalid delay laws are refused`(text: String) throws {
        let error = #expect(throws: InputError.self) { try DelayLaw(parsing: text, at: "--algorithm") }
        #expect(error?.expected.isEmpty == false)
        if text == "contsant:3" { #expect(error?.expected.contains("did you mean constant?") == true) }
        if text.hasPrefix("trace") { #expect(error?.place == "/no/such/file" && error?.found == "no such file") }
    }

    @Test func `invalid delays in a trace are refused with their line number`() throws {
        for (text, place) in [("1\n2\nx", "f:3"), ("1\n1.5\n2", "f:2"), ("-1", "f:1"), ("1000001", "f:1"), ("", "f")] {
            let error = #expect(throws: InputError.self) { try DelayTrace.delays(TextLines(text, name: "f")) }
            #expect(error?.place == place)
        }
    }

    @Test(arguments: [0, 1, 2, 5, 11], [1.0, 0.3])
    func `the largest stable step with a constant delay matches theory`(delay: Int, curvature: Double) throws {
        let expected = 2 * sin(Double.pi / Double(2 * (2 * delay + 1))) / curvature
        let found = try DelayExperiment.largestStableStep(delay: delay, curvature: curvature)
        #expect(abs(found / expected - 1) < 0.01, "\(found) for \(expected)")
    }

    @Test func `the delay's term falls as 1/T, and the noise's term as 1/sqrt(T)`() throws {
        let iterations = [256, 512, 1_024]
        let seeds: [UInt64] = [1, 2, 3, 4]
        func slope(_ body: (Int, UInt64) throws -> Double) throws -> Estimate {
            logLogSlope(
                iterations.map { Double($0) },
                runs: try seeds.map { seed in try iterations.map { try body($0, seed) } })
        }
        // Without noise, gradients vanish soon after the delay, so their mean falls as 1/T.
        let still = DelayExperiment(sigma: 1e-9, elements: 8)
        let delayed = try slope { try still.meanSquaredGradientNorm(delay: 16, iterations: $0, seed: $1) }
        #expect(abs(delayed.mean + 1) < 0.02)
        let (none, some) = (
            try still.meanSquaredGradientNorm(delay: 0, iterations: 1_024, seed: 1),
            try still.meanSquaredGradientNorm(delay: 16, iterations: 1_024, seed: 1)
        )
        #expect(some / none > 10 && some / none < 30)
        // With noise, the mean falls as 1/sqrt(T), and the part that the delay adds falls as 1/T.
        let noisy = DelayExperiment(sigma: 3, elements: 8)
        let plain = try slope { try noisy.meanSquaredGradientNorm(delay: 0, iterations: $0, seed: $1) }
        #expect(abs(plain.mean + 0.5) < 0.05 + 3 * plain.standardError)
        let added = try slope {
            try noisy.meanSquaredGradientNorm(delay: 32, iterations: $0, seed: $1)
                - noisy.meanSquaredGradientNorm(delay: 0, iterations: $0, seed: $1)
        }
        #expect(abs(added.mean + 1) < 0.1 + 3 * added.standardError && added.standardError < 0.1)
    }
}
