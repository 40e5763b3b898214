import Datasets
import Kernels
import Losses
import Objectives
import Platform
import Testing

/// Tests the passes that are divided into blocks, at sizes that need several.
@Suite struct LargeModelTests {
    @Test(arguments: [1, 3, 5_000]) func `the AUC of many rows counts all pairs, with few or many ties`(levels: Int) {
        let rows = 0..<33_000
        let scores = rows.map { $0 * 7_919 % levels }
        let labels = rows.map { $0 * $0 % 7 < 2 || scores[$0] % 11 == 2 ? 1 : 0 }
        var counts = [Int](repeating: 0, count: 2 * levels)
        for row in rows { counts[2 * scores[row] + labels[row]] += 1 }
        var (pairs, negatives) = (0.0, 0.0)
        for level in 0..<levels {
            pairs += Double(counts[2 * level + 1]) * (negatives + Double(counts[2 * level]) / 2)
            negatives += Double(counts[2 * level])
        }
        let found = areaUnderROC(rows: rows.count) { RankKey(score: Float(scores[$0] - 2), label: Float(labels[$0])) }
        #expect(found == pairs / (Double(rows.count) - negatives) / negatives)
    }

    @Test func `a long model reads back, and an error names its line`() throws {
        let weights = (0..<30_000).map { (k: Int) -> Float in k.isMultiple(of: 9) ? 0 : 1 / Float(k - 70_001) }
        let model = LinearModel(loss: .logistic, weights: weights, intercept: 0.25)
        let text = try model.libLinearText()
        #expect(text.utf8.count > 256 << 10)
        #expect(try LinearModel(parsing: text, name: "m") == model)
        var damaged = Array(text.utf8)
        damaged[damaged.count - 10] = UInt8(ascii: "x")
        let error = #expect(throws: InputError.self) { try LinearModel(text: damaged + [0], name: "m") }
        #expect(error?.description.hasPrefix("m:30006") == true)
    }

    @Test func `blank lines and a missing last newline change no weight`() throws {
        let head = "solver_type L2R_LR\nnr_class 2\nlabel 1 -1\nnr_feature 3\nbias -1\nw\n"
        for lines in ["1\n2\n3", "\n1\n2\n3\n", " 1 \r\n\n2\t\n3\n\n"] {
            #expect(try LinearModel(parsing: head + lines, name: "m").weights == [1, 2, 3])
        }
    }

    @Test func `a whole model is checked to its last coordinate`() throws {
        let model = try SharedParameters(count: 2 * SharedParameters.blockLength + 1)
        model[0] = -0.0
        #expect(model.isZero)
        model[model.count - 1] = -.nan
        #expect(!model.isZero && !model.areFinite(0..<model.count) && model.areFinite(0..<model.count - 1))
    }

    /// The times are multiples of 128, which floats hold exactly.
    @Test(arguments: [1, 2, 3]) func `a file keeps the scores of a model of Unix times`(outputs: Int) throws {
        let times = (0..<5).map { 1_700_000_000 + 128 * Float($0) }
        let data = try SparseDataset(rows: times.map { (Float(0), [(UInt32(0), $0)]) })
        let scales = try #require(
            try FeatureScales(fitting: data, .byKind, except: [], hasIntercept: true, centresTargets: false))
        let parameters = Array([3.1, -0.7, 1.3].prefix(outputs) + [0.3, -0.2, 0.9].prefix(outputs)).map { Float($0) }
        let softmax = {
            SoftmaxModel(labels: (0..<outputs).map { Label($0) }, features: 1, intercept: true, parameters: parameters)
        }
        let file =
            outputs == 1
            ? try ModelFile(loss: .squared, labels: (1, -1), parameters: parameters, hasIntercept: true, scales: scales)
            : try ModelFile(softmax(), scales: scales)
        let lines = try file.text.string().split(separator: "\n").suffix(2)
        let numbers = lines.flatMap { $0.split(separator: " ").map { Double($0)! } }
        let restored = scales.unfolded(
            numbers.map { Float($0) }, outputs: outputs, remainders: file.interceptRemainders)
        /// The score of the first output, relative to the last one if there are several.
        func score(_ w: [Double], _ x: Float) -> Double {
            let scores = (0..<outputs).map { w[$0] * Double(x) + w[outputs + $0] }
            return outputs == 1 ? scores[0] : scores[0] - scores[outputs - 1]
        }
        let scaled = try scales.applied(to: data)
        for (row, time) in times.enumerated() {
            let x = scaled.features(ofRow: row)[0].value
            let trained = score(parameters.map { Double($0) }, x)
            #expect(abs(score(numbers, time) - trained) < 1e-5)
            #expect(abs(score(restored.map { Double($0) }, x) - trained) < 1e-5)
        }
    }
}
