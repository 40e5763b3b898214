import Datasets
import Losses
import Objectives
import Platform
import Testing

/// Tests counts and sums over more rows than a Float can count exactly.
@Suite struct ManyRowsTests {
    @Test func `a feature's penalty weighs by its rows beyond 2^24`() throws {
        let counts = try PageBuffer<UInt32>(count: 3)
        unsafe counts.pointer[0] = 1 << 24 + 2
        unsafe counts.pointer[1] = UInt32.max
        let weights = try SparsePenalty.weights(counts: counts, rowCount: Int(UInt32.max))
        #expect(unsafe weights.pointer[0] == Float(Double(UInt32.max) / Double(1 << 24 + 2)))
        #expect(unsafe weights.pointer[1] == 1 && weights.pointer[2] == 0)
    }

    @Test func `the gradient over all rows keeps what one large row would drown in single precision`() throws {
        // Least squares at 0: the gradient of the bias is minus the mean target.
        let rowCount = 70_000
        let model = try MultilayerPerceptron(inputs: 1, outputs: 1, loss: .squared)
        let data = try DenseDataset(
            columns: [DenseColumn(name: "x")], rows: (0..<rowCount).map { ($0 == 0 ? 1e8 : 1, [$0 == 0 ? 0 : 1]) })
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        let evaluator = try DenseEvaluator(objective: model, rows: LabelledRows(data), name: "rows", team: team)
        var gradient = [0.0, 0]
        let parameters: [Float] = [0, 0]
        try evaluator.gradient(at: parameters.span, into: &gradient)
        withExtendedLifetime(data) {}
        let expected = (1e8 + Double(rowCount - 1)) / Double(rowCount)
        #expect(abs(-gradient[1] / expected - 1) < 1e-6)
        #expect(abs(-gradient[0] / (Double(rowCount - 1) / Double(rowCount)) - 1) < 4e-6)
    }
}
