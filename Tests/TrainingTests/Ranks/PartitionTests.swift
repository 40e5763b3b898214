import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Runs whose workers have different kinds of rows.
@Suite struct PartitionTests {
    private func gradient(_ problem: any MinibatchProblem, at x: [Float], of rows: [Int]) throws -> [Double] {
        var found = [Float](repeating: 0, count: x.count)
        var span = found.mutableSpan
        _ = try problem.makeGradients(batchSize: rows.count).gradient(at: x.span, chosen: rows.span, into: &span)
        return found.map(Double.init)
    }

    @Test(arguments: ["sorted", "dirichlet:0.1", "column:1-9"])
    func `varsigma measures how much the workers' gradients differ`(text: String) throws {
        let problem = LinearProblem(objective: LinearObjective(l2: 0.01), train: try classificationRows(170))
        let run = try dataParallelRun(problem, Algorithm(DSGD.self), workers: 4) {
            $0.partitioning = try! Partitioning(parsing: text)
            $0.epochs = 3
        }
        let result = try run.run()
        let found = try #require(result.record.partition)
        let partitions = try #require((run.runner as? RankRunner)?.group.local.partitions)
        #expect(found.name == text && found.rows == partitions.counts && found.rows.reduce(0, +) == 170)
        for (x, varsigma) in [
            ([Float](repeating: 0, count: problem.parameterCount), found.varsigmaSquaredAtStart),
            (result.parameters, found.varsigmaSquaredAtKept),
        ] {
            // f is the mean over all rows, so f_n is weighted by the worker's number of rows.
            let mean = try gradient(problem, at: x, of: Array(0..<170))
            let expected =
                try (0..<4).reduce(0.0) { sum, worker in
                    let rows = partitions.rows(of: worker).map { Int($0) }
                    let own = try gradient(problem, at: x, of: rows)
                    return zip(own, mean).reduce(sum) {
                        let difference = $1.0 * Double(rows.count) * 4 / 170 - $1.1
                        return $0 + difference * difference
                    }
                } / 4
            #expect(expected > 1e-4 && abs(varsigma - expected) < 1e-4 * expected)
        }
    }

    @Test func `all synchronous algorithms use the same rows in each step`() throws {
        let problem = try DenseProblem(
            network: MultilayerPerceptron(inputs: 3, outputs: 3, loss: .softmax), train: try denseRows(90))
        func parameters(_ algorithm: Algorithm) throws -> [Float] {
            try dataParallelRun(problem, algorithm, workers: 3) {
                $0.partitioning = .sorted
                $0.epochs = 2
            }.run().parameters
        }
        let reference = try parameters(.serialReference)
        for algorithm in [Algorithm.gradientAggregation, .modelAggregation, .globalReplica] {
            for (a, b) in zip(try parameters(algorithm), reference) { #expect(abs(a - b) < 1e-5) }
        }
    }

    @Test func `the indicators of a text column can be found by the column's name`() throws {
        let columns = [
            DenseColumn(column: "port", category: "EWR"), DenseColumn(column: "port", category: "JFK"),
            DenseColumn(name: "miles"),
        ]
        let data = try DenseDataset(
            columns: columns, rows: [(0, [0, 1, 5]), (1, [1, 0, 3]), (0, [0, 1, -4]), (1, [1, 0, 9])])
        let problem = try DenseProblem(
            network: MultilayerPerceptron(inputs: 3, outputs: 2, loss: .softmax), train: data)
        #expect(try problem.values(ofColumn: "port") == [1, 0, 1, 0])
        #expect(try problem.values(ofColumn: "port=JFK") == [1, 0, 1, 0])
        #expect(try problem.values(ofColumn: "miles") == [5, 3, -4, 9])
        #expect(try problem.values(ofColumn: nil) == [0, 1, 0, 1])
        let error = #expect(throws: InputError.self) { try problem.values(ofColumn: "mile") }
        #expect(error?.expected.contains("did you mean miles?") == true)
    }

    @Test func `for sparse rows, a column is a feature or a range of features`() throws {
        let data = try SparseDataset(
            featureCount: 5, rows: [(1, [(0, 2), (3, 1)]), (-1, [(1, 4)]), (1, []), (-1, [(2, 1), (3, 6)])])
        let problem = LinearProblem(objective: LinearObjective(), train: data)
        #expect(try problem.values(ofColumn: "4") == [1, 0, 0, 6])
        #expect(try problem.values(ofColumn: "2-4") == [4, 2, 0, 3])
        for column in ["0", "6", "3-2", "1-2-3", "port"] {
            #expect(throws: InputError.self) { try problem.values(ofColumn: column) }
        }
    }
}
