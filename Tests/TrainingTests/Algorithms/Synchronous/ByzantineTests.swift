import Datasets
import Foundation
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Attacks and aggregation rules against their definitions, alone and in runs.
@Suite struct ByzantineTests: GossipTests {
    private func vectors(_ rows: Models) throws -> [Vector] {
        try rows.map { row in
            let vector = try Vector(count: row.count)
            for j in row.indices { vector[j] = Float(row[j]) }
            return vector
        }
    }

    /// Normal vectors, of which the last two are 100 times as long.
    private func sample(_ count: Int, width: Int = 6) -> Models {
        var stream = RandomStream(seed: UInt64(count))
        return (0..<count).map { n in
            let scale: Double = n < count - 2 ? 1 : 100
            return (0..<width).map { _ in Double(Float(scale * stream.nextNormal())) }
        }
    }

    private func aggregate(_ rule: String, _ rows: Models, previous: [Double]? = nil) throws -> [Float] {
        let own = try vectors([previous ?? rows[0], rows[0]])
        _ = try AggregationRule(parsing: rule).make(workers: rows.count, liars: 2)
            .apply(to: vectors(rows), updating: own[0], scratch: own[1])
        return own[0].elements
    }

    private func length(_ a: [Double], _ b: [Double]) -> Double {
        zip(a, b).map { pow($0 - $1, 2) }.reduce(0, +).squareRoot()
    }

    private func median(_ rows: Models) -> [Double] {
        rows[0].indices.map { j in
            let column = rows.map { $0[j] }.sorted()
            return (column[(rows.count - 1) / 2] + column[rows.count / 2]) / 2
        }
    }

    @Test(arguments: [7, 8, 11]) func `every rule equals its definition`(count: Int) throws {
        let g = sample(count)
        expect([try aggregate("mean", g)], [mean(g)], "mean")
        expect([try aggregate("median", g)], [median(g)], "median")
        for f in [2, 3] {
            let trimmed = g[0].indices.map { j in
                g.map { $0[j] }.sorted().dropFirst(f).dropLast(f).reduce(0, +) / Double(count - 2 * f)
            }
            expect([try aggregate("trimmed-mean:\(f)", g)], [trimmed], "trimmed mean")
        }
        // The first distance is that of a vector from itself.
        let scores = g.map { a in g.map { pow(length(a, $0), 2) }.sorted()[1...count - 4].reduce(0, +) }
        expect([try aggregate("krum", g)], [g[scores.firstIndex(of: scores.min()!)!]], "krum")

        // At the minimum, the unit vectors towards all points cancel.
        let centre = try aggregate("geometric-median", g).map(Double.init)
        let units = g.map { a in zip(a, centre).map { ($0 - $1) / length(a, centre) } }
        #expect(mean(units).allSatisfy { abs($0) < 1e-4 })

        let v = [Double](repeating: 0.25, count: 6)
        let middle = g.map { length($0, v) }.sorted()[(count - 1) / 2]
        for (rule, radius) in [("centred-clipping:1.5", 1.5), ("centred-clipping", middle)] {
            let clipped = g.map { a -> [Double] in
                let factor = min(1, radius / length(a, v))
                return zip(a, v).map { $1 + ($0 - $1) * factor }
            }
            expect([try aggregate(rule, g, previous: v)], [mean(clipped)], rule)
        }
    }

    @Test func `the geometric median of equal vectors, or of a majority of them, is that vector`() throws {
        let equal = Models(repeating: [1, -2], count: 5)
        expect([try aggregate("geometric-median", equal)], [[1, -2]], "equal")
        expect([try aggregate("geometric-median", equal + [[1e9, 0], [1e9, 5]])], [[1, -2]], "majority")
    }

    @Test func `every attack equals its definition`() throws {
        let g = sample(11)
        func forged(_ attack: String, _ rows: Models, step: UInt64 = 0) throws -> [[Float]] {
            let own = try vectors(rows)
            try ByzantineAttack(parsing: attack).forge(own, step: step, seed: 1)
            #expect(own[..<9].map { $0.elements.map(Double.init) } == Array(rows[..<9]))
            return own[9...].map(\.elements)
        }
        expect(try forged("2:sign-flip:10", g), g[9...].map { $0.map { -10 * $0 } }, "sign-flip")
        #expect(try forged("2:zero", g).joined().allSatisfy { $0 == 0 })
        let honest = Array(g[..<9])
        let centre = mean(honest)
        // 4 of the 9 honest workers must lie beyond z, so Phi(z) = 5/9.
        for (attack, z) in [("2:little-is-enough", 0.139710), ("2:little-is-enough:1.5", 1.5)] {
            let shifted = centre.indices.map { j -> Double in
                let squares = honest.map { pow($0[j] - centre[j], 2) }.reduce(0, +)
                return centre[j] - z * (squares / 8).squareRoot()
            }
            expect(try forged(attack, g), [shifted, shifted], attack)
        }
        let wide = sample(11, width: 1_000)
        let noise = try forged("2:gaussian:10", wide)
        let variance = noise.joined().reduce(0) { $0 + $1 * $1 } / 2_000
        #expect(abs(variance - 100) < 10 && noise[0] != noise[1])
        #expect(try forged("2:gaussian:10", wide, step: 1) != noise)
    }

    @Test(arguments: ["gradient-aggregation", "model-aggregation", "global-replica"], ["native", "virtual", "wall"])
    func `a run with liars follows the plain iteration`(algorithm: String, clock: String) throws {
        let gradients = try RowGradients(5)
        var x = gradients.start
        for _ in 0..<12 {
            let g = gradients(x)
            let sent = Array(g[..<3]) + g[3...].map { $0.map { -3 * $0 } }
            x = sum(x, -Self.gamma, Models(repeating: median(sent), count: 5))
        }
        let attack = try ByzantineAttack(parsing: "2:sign-flip:3")
        let (result, models) = try run(algorithm, workers: 5, steps: 12) {
            ($0.exchange.attack, $0.exchange.aggregate) = (attack, .median)
            $0.clock = clockOptions(clock)
        }
        expect(models.dropLast(), x, algorithm)  // the last rank is the server
        #expect(result.record.exchange?.note == "the server aggregates by median; lying workers: 2:sign-flip:3")
    }

    @Test func `label-flip gives the gradients of the same rows with reversed labels`() throws {
        let (sparse, dense) = (try classificationRows(12), try denseRows(12))
        func rows(_ label: (Int) -> Float) throws -> SparseDataset {
            try SparseDataset(
                featureCount: 40,
                rows: (0..<12).map { (label($0), sparse.features(ofRow: $0).map { ($0.index, $0.value) }) })
        }
        let network = try MultilayerPerceptron(inputs: 3, outputs: 3, loss: .softmax)
        let reversed = try DenseDataset(
            columns: dense.columns,
            rows: (0..<12).map { row in (2 - dense.label(ofRow: row), (0..<3).map { dense.value(row, $0) }) })
        let pairs: [(any MinibatchProblem, any MinibatchProblem)] = [
            (
                LinearProblem(objective: LinearObjective(), train: sparse),
                LinearProblem(objective: LinearObjective(), train: try rows { -sparse.label(ofRow: $0) })
            ),
            (
                try SoftmaxProblem(train: rows { Float($0 % 3) }.classified()),
                try SoftmaxProblem(train: rows { Float(2 - $0 % 3) }.classified())
            ),
            (try DenseProblem(network: network, train: dense), try DenseProblem(network: network, train: reversed)),
        ]
        for (honest, wrong) in pairs {
            /// The gradients that the server receives in a run of one step.
            func received(_ problem: any MinibatchProblem, _ attack: String) throws -> [[Float]] {
                let attack = try ByzantineAttack(parsing: attack)
                let training = try dataParallelRun(problem, .gradientAggregation, workers: 3) {
                    $0.exchange.attack = attack
                    $0.batchSize = 4
                    $0.exchange.collective = nil
                }
                _ = try training.run()
                let server = training.ranks[3].keptState(of: GradientAggregation.self).state.mean
                return (server as! RobustReduction).received.map(\.elements)
            }
            let (plain, flipped) = (try received(honest, "0:zero"), try received(wrong, "0:zero"))
            #expect(plain[2] != flipped[2])
            #expect(try received(honest, "1:label-flip") == [plain[0], plain[1], flipped[2]])
        }
    }

    @Test(arguments: [
        ("median", 5, 2, true), ("median", 4, 2, false), ("geometric-median", 4, 2, false),
        ("centred-clipping", 4, 2, false), ("trimmed-mean", 5, 2, true), ("trimmed-mean:2", 4, 0, false),
        ("trimmed-mean:1", 11, 2, false), ("krum", 7, 2, true), ("krum", 6, 2, false), ("krum:1", 11, 2, false),
        ("krum", 2, 0, false), ("mean", 4, 3, true),
    ])
    func `a rule refuses N and f for which it promises nothing`(rule: String, workers: Int, liars: Int, holds: Bool) {
        #expect(((try? AggregationRule(parsing: rule).make(workers: workers, liars: liars)) != nil) == holds)
    }

    @Test func `any text is refused or gives finite numbers`() throws {
        let words = [
            "", "0", "2", "-1", "7", "1e9", "1e300", "nan", "inf", "\(Int.max)", "sign-flip", "gaussian", "zero",
            "little-is-enough", "krum", "trimmed-mean", "centred-clipping", "median",
        ]
        var stream = RandomStream(seed: 3)
        var accepted = 0
        for _ in 0..<3_000 {
            let text = (0...stream.next(upperBound: 3)).map { _ in words.randomElement(using: &stream)! }.joined(
                separator: ":")
            let attack = (try? ByzantineAttack(parsing: text)).flatMap { (try? $0.check(workers: 7)) == nil ? nil : $0 }
            let rule = try? AggregationRule(parsing: text).make(workers: 7, liars: 0)
            if attack == nil && rule == nil { continue }
            let own = try vectors(sample(9))
            attack?.forge(Array(own[..<7]), step: 0, seed: 1)
            _ = try (rule ?? AggregationRule.mean.make(workers: 7, liars: 0)).apply(
                to: Array(own[..<7]), updating: own[7], scratch: own[8])
            #expect(own[7].sumOfSquares.isFinite, "\(text)")
            accepted += 1
        }
        #expect(accepted > 50)
    }

    @Test func `a bare majority determines the geometric median, however far the others are`() throws {
        let rows = Models(repeating: [-1], count: 11) + Models(repeating: [-1e6], count: 10)
        #expect(try aggregate("geometric-median", rows) == [-1])
    }

    @Test func `the geometric median leaves a vector that is not the minimum, and says if it needs more steps`() throws
    {
        // The median of each coordinate is the first corner. The Fermat point has both coordinates (3 - sqrt(3)) / 6.
        let own = try vectors([[0, 0], [1, 0], [0, 1], [0, 0]])
        let median = GeometricMedian(vectors: Array(own[..<3]))
        #expect(!median.improve(own[3], mostIterations: 2))
        #expect(median.improve(own[3]))
        expect([own[3].elements], [[0.211325, 0.211325]], "Fermat point")
    }

    @Test func `a record says in how many steps the aggregate had not converged`() throws {
        let training = try dataParallelRun(TargetProblem(rows: 30, width: 2), .gradientAggregation, workers: 3) {
            ($0.exchange.aggregate, $0.exchange.collective) = (.geometricMedian, nil)
        }
        training.ranks[3].unconvergedSteps = 2
        #expect(try training.run().record.exchange?.note?.hasSuffix("had not converged in 2 of 5 steps") == true)
    }

    @Test func `krum sums over exactly N - F - 2 neighbours`() throws {
        // With 2 neighbours the best point is 1, with 3 it is 25, and with 4 it is 20.
        let rows: Models = [[0], [1], [2], [20], [23], [25], [29]]
        #expect(try aggregate("krum", rows) == [25])
    }
}
