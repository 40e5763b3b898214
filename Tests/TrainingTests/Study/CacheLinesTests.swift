import Datasets
import Measurement
import Objectives
import Testing

@testable import Training

/// The cache lines that rows have in common.
@Suite struct CacheLinesTests {
    /// 100 rows. Each has a line of its own, and the features that `shared` gives it.
    private func lines(intercept: Bool, shared: (_ row: Int) -> [UInt32] = { _ in [] }) throws -> RunRecord.CacheLines {
        let data = try SparseDataset(
            featureCount: 16 * 110,
            rows: (0..<100).map { row in (1, (shared(row) + [UInt32(16 * (10 + row))]).map { ($0, 1) }) })
        return RunRecord.CacheLines(of: LinearProblem(objective: LinearObjective(intercept: intercept), train: data))
    }

    @Test func `rows that share nothing have no line in common`() throws {
        let found = try lines(intercept: false)
        #expect(found == RunRecord.CacheLines(perRow: 1, inCommon: 0, sampledRows: 100, hottest: []))
    }

    @Test func `the intercept is one line of all rows`() throws {
        #expect(
            try lines(intercept: true).text
                == "two rows have 1.0 cache lines in common; 100% of the rows write the line of the intercept")
    }

    @Test func `different features on one line count as that line`() throws {
        // All rows write line 0, and every second row writes line 4.
        let found = try lines(intercept: false) { [$0 % 4 == 0 ? 2 : 9] + ($0 % 2 == 0 ? [64, 65] : []) }
        #expect(found.perRow == 2.5 && abs(found.inCommon - (1 + 50.0 * 49 / 9_900)) < 1e-12)
        #expect(
            found.text.hasSuffix("100% of the rows write the line of features 3-10, and 50% that of features 65-66"))
    }

    @Test(arguments: [(2, "features 1-2 with the intercept"), (50, "the intercept")])
    func `the intercept stands alone only if the other features on its line are rare`(every: Int, name: String) throws {
        let rows = (0..<100).map { row -> (Float, [(UInt32, Float)]) in (1, row % every == 0 ? [(0, 1), (1, 1)] : []) }
        let problem = LinearProblem(objective: LinearObjective(), train: try SparseDataset(featureCount: 2, rows: rows))
        #expect(RunRecord.CacheLines(of: problem).text.hasSuffix("100% of the rows write the line of \(name)"))
    }

    @Test func `a rating writes the factors and the biases of its user and its item`() throws {
        let ratings = try RatingsDataset((0..<64).map { (user: "u\($0)", item: "hit", value: Float($0 % 5)) })
        let found = RunRecord.CacheLines(of: try RatingsProblem(factors: 16, train: ratings))
        #expect(
            found.perRow == 4 && found.hottest.first == .init(features: "item hit", hasIntercept: false, shareOfRows: 1)
        )
    }

    @Test func `all lines of a dense model count`() throws {
        let network = try MultilayerPerceptron(inputs: 20, outputs: 3, loss: .softmax)
        let found = RunRecord.CacheLines(of: try DenseProblem(network: network, train: denseRows(12, width: 20)))
        #expect(found.text == "every update reads all 4 cache lines of the model")
    }
}
