import Datasets
import Foundation
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Importance sampling, flip-flop, and what reshuffling gains over draws with replacement.
@Suite struct OrderVariantTests {
    private func sampler(_ problem: any MinibatchProblem, _ variant: OrderVariant) throws -> RowSampler {
        var options = TrainingOptions(.gradientAggregation)
        options.orderVariant = variant
        return try RunPlan.checked(problem, workers: 1, options).sampler(nil, worker: 0)
    }

    private func gradient(_ source: any MinibatchGradients, row: Int, at x: [Float]) -> [Double] {
        var (g, chosen) = (x, [Int]())
        chosen.append(row)
        var span = g.mutableSpan
        _ = source.gradient(at: x.span, chosen: chosen.span, into: &span)
        return g.map { Double($0) }
    }

    @Test(arguments: PlainLinearModel.Kind.allCases)
    func `the expectation of a weighted gradient is the full gradient`(kind: PlainLinearModel.Kind) throws {
        let model = try PlainLinearModel(kind)
        let problem = try ImportanceProblem(model.problem)
        let (source, x) = (try problem.makeGradients(batchSize: 1), model.zeros.indices.map { Float($0 % 5) / 4 })
        let total = model.rows.reduce(0) { $0 + $1.norm }
        var mean = model.zeros
        for (row, p) in problem.distribution.probabilities.enumerated() {
            #expect(abs(p - model.rows[row].norm / total) < 1e-9)
            mean = mean.plus(p, gradient(source, row: row, at: x))
        }
        #expect(mean.plus(-1, model.gradient(x.map { Double($0) })).norm < 1e-6)
    }

    @Test func `draws follow the norms, and the mean squared gradient falls as the norms say`() throws {
        let norms: [Float] = [0, 1, 1, 1, 1, 1, 2, 3, 10, 80]
        let rows = try SparseDataset(featureCount: 1, rows: norms.map { (Float(1), [(UInt32(0), $0)]) })
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: rows)
        let (sampler, weighted) = (try sampler(problem, .importance), try ImportanceProblem(problem))
        var counts = [Double](repeating: 0, count: 10)
        for _ in 0..<10_000 { counts[sampler.nextRow()] += 1 }
        let (plain, source) = (try problem.makeGradients(batchSize: 1), try weighted.makeGradients(batchSize: 1))
        var (before, after) = (0.0, 0.0)
        for (row, norm) in norms.enumerated() {
            #expect(abs(counts[row] - 100 * Double(norm)) <= 4 * (100 * Double(norm)).squareRoot())
            before += pow(gradient(plain, row: row, at: [0]).norm, 2) / 10
            after += pow(gradient(source, row: row, at: [0]).norm, 2) * counts[row] / 10_000
        }
        #expect(abs(after / before - 100 / 651.8) < 1e-6 && abs(weighted.share - 100 / 651.8) < 1e-9)
    }

    @Test(
        arguments: ["sgd", "hogwild", "asgd", "delayed-sgd:law=constant:0", "gradient-aggregation"],
        OrderVariant.allCases)
    func `each kind of loop takes the rows and the weights of the order`(name: String, variant: OrderVariant) throws {
        for kind in [PlainLinearModel.Kind.logistic, .denseSoftmax] {
            let model = try PlainLinearModel(kind, l2: 0)
            let (sampler, meanNorm) = (try sampler(model.problem, variant), model.rows.reduce(0) { $0 + $1.norm } / 24)
            var x = model.zeros
            for _ in 0..<48 {
                let row = sampler.nextRow()
                let weight = variant == .importance ? meanNorm / model.rows[row].norm : 1
                x = x.plus(-0.1 * weight, model.lossGradient(row, x))
            }
            let result = try model.run(name) { $0.orderVariant = variant }
            #expect(x.distance(to: result.parameters) < 1e-5)
            #expect(result.record.settings.order == variant.rawValue)
        }
    }

    @Test func `flip-flop visits each new permutation forwards and then backwards`() throws {
        let sampler = try sampler(PlainLinearModel(.logistic).problem, .flipFlop)
        let epochs = (0..<4).map { _ in (0..<24).map { _ in sampler.nextRow() } }
        #expect(epochs.allSatisfy { $0.sorted() == Array(0..<24) })
        #expect(epochs[1] == epochs[0].reversed() && epochs[3] == epochs[2].reversed() && epochs[2] != epochs[0])
    }

    @Test func `runs that would ignore the weights or the order are refused`() throws {
        let model = try PlainLinearModel(.logistic)
        func place(_ name: String, _ change: (inout TrainingOptions) -> Void = { _ in }) -> String {
            do {
                _ = try model.run(name) {
                    $0.orderVariant = .importance
                    change(&$0)
                }
                return "accepted"
            } catch { return (error as? InputError)?.place ?? "\(error)" }
        }
        for found in [
            place("buckwild"), place("cyclades"), place("cyclades") { $0.orderVariant = .flipFlop },
            place("dsgd") { $0.partitioning = .sorted }, place("asgd") { $0.recordsOrder = true },
        ] { #expect(found.hasPrefix("--order"), "\(found)") }
    }

    @Test(arguments: [(RowOrder.shuffled, -2.0), (.withReplacement, -1.0)])
    func `with steps of 1 over t, reshuffling gains a power of T`(order: RowOrder, slope: Double) throws {
        // Each of 100 features has 4 rows of its own, so one run has 100 samples of the same quadratic.
        let rows = try SparseDataset(
            featureCount: 100, rows: (0..<400).map { ($0 < 200 ? 1 : -1, [(UInt32($0 % 100), Float(1))]) })
        func distance(epochs: Int) throws -> Double {
            try (1...3).reduce(0.0) { sum, seed in
                let weights = try train(rows) {
                    $0.algorithm = .sgd
                    $0.order = order
                    $0.epochs = epochs
                    $0.seed = UInt64(seed)
                    ($0.objective, $0.evaluationsPerEpoch) = (LinearObjective(loss: .squared, intercept: false), 0)
                    $0.stepSize = StepSize(0.5, power: .inverse, growth: 0.002)
                }.model.weights
                return weights.reduce(sum) { $0 + Double($1 * $1) }
            }
        }
        let found = log(try distance(epochs: 64) / distance(epochs: 16)) / log(4)
        #expect(order == .shuffled ? found < slope + 0.15 : abs(found - slope) < 0.25, "\(found)")
    }
}
