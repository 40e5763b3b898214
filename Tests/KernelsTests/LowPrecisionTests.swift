import Kernels
import Platform
import Synchronization
import Testing

@Suite struct LowPrecisionTests {
    private let features: [UInt32] = (0..<19).map { 3 * $0 + 1 }
    private let values: [Float] = (0..<19).map { Float($0 % 5) / 4 - 0.4 }

    /// A model whose parameter j is `value(j)`, in units of 1/8.
    private func model<Code: ParameterCode>(
        _: Code.Type, seed: UInt64 = 1, _ value: (Int) -> Float
    ) throws -> LowPrecisionParameters<Code> {
        let exact = try SharedParameters(count: 60)
        for j in 0..<60 { exact[j] = value(j) }
        exact[59] = Float(Code.largest) / 8
        let model = try LowPrecisionParameters<Code>(count: 60, seed: seed)
        model.take(exact, room: 1)
        return model
    }

    private func floats<Code: ParameterCode>(_ model: LowPrecisionParameters<Code>) throws -> [Float] {
        let floats = try SharedParameters(count: model.count)
        model.copy(to: floats)
        return floats.values
    }

    /// A worker's random bits, at an address that does not change.
    private final class Draws {
        let pointer = UnsafeMutablePointer<DrawBits.Cursor>.allocate(capacity: 1)

        init(seed: UInt64) {
            pointer.initialize(to: DrawBits(seed: seed, rank: 0, step: 0, for: .lowPrecision).cursor(at: 0))
        }

        deinit { pointer.deallocate() }
    }

    private func add<Code: ParameterCode, Rounding: UnbiasedRounding>(
        _ scale: Float, to model: LowPrecisionParameters<Code>, _ rounding: Rounding, count: Int
    ) {
        sparseAdd(model.codes, features, values, count, scale: scale / model.unit, rounding: rounding)
    }

    @Test(arguments: [0, 1, 7, 8, 9, 16, 19])
    func `the dot product is that of the numbers that the codes stand for`(count: Int) throws {
        func check<Code: ParameterCode>(_ code: Code.Type) throws {
            let model = try model(code) { Float($0 % 23 - 11) / 8 }
            let floats = try floats(model)
            let exact = (0..<count).reduce(0.0) { $0 + Double(floats[Int(features[$1])]) * Double(values[$1]) }
            let found = sparseDot(model.codes, features, values, count) * model.unit
            #expect(abs(Double(found) - exact) < 1e-5)
        }
        try check(Int8.self)
        try check(Int16.self)
    }

    @Test func `whole units are added exactly by both roundings, in rows of any length`() throws {
        for count in [1, 7, 8, 9, 19] {
            let model = try model(Int8.self) { Float($0 % 7) / 8 }
            var expected = try floats(model)
            let ones = [Float](repeating: 1, count: count)
            let parts = try CarriedRounding.makeFractions(count: 60, rank: 0, seed: 1)
            let draws = Draws(seed: 1)
            sparseAdd(model.codes, features, ones, count, scale: 3, rounding: CarriedRounding(parts.pointer))
            sparseAdd(model.codes, features, ones, count, scale: -1, rounding: DrawnRounding(draws.pointer))
            for k in 0..<count { expected[Int(features[k])] += 2 * model.unit }
            #expect(try floats(model) == expected)
        }
    }

    /// Makes 400 updates of at least 0.013 units in each of 300 models. The mean error over the models is compared with
    /// its standard error.
    @Test func `both roundings are unbiased, and carried parts keep every model within a unit of the exact sum`() throws
    {
        let updates = 400
        let models = 300
        let scale = Float(0.052 / 8)
        var sums = [[Double]](repeating: [Double](repeating: 0, count: 19), count: 2)
        var squares = sums
        for seed in 0..<UInt64(models) {
            for (rounding, isCarried) in [true, false].enumerated() {
                let model = try model(Int16.self, seed: seed) { _ in 0 }
                let parts = try CarriedRounding.makeFractions(count: 60, rank: 0, seed: seed)
                let draws = Draws(seed: seed)
                for _ in 0..<updates {
                    if isCarried {
                        add(scale, to: model, CarriedRounding(parts.pointer), count: 19)
                    } else {
                        add(scale, to: model, DrawnRounding(draws.pointer), count: 19)
                    }
                }
                let found = try floats(model)
                for k in 0..<19 {
                    let exact = Double(updates) * Double(scale * values[k])
                    let error = (Double(found[Int(features[k])]) - exact) / Double(model.unit)
                    // A step is rounded to 2^-16 of a unit.
                    if isCarried { #expect(abs(error) <= 1 + Double(updates) * 0x1p-17) }
                    sums[rounding][k] += error
                    squares[rounding][k] += error * error
                }
            }
        }
        for (sums, squares) in zip(sums, squares) {
            for (sum, square) in zip(sums, squares) {
                let mean = sum / Double(models)
                let deviation = (square / Double(models) - mean * mean).squareRoot() / Double(models).squareRoot()
                #expect(abs(mean) < 4.5 * deviation + Double(updates) * 0x1p-17)
            }
        }
        // The errors of random rounding add up like a random walk.
        let totals: [Double] = squares.map { $0.reduce(0, +) }
        #expect(totals[1] > 4 * totals[0])
    }

    @Test func `what would leave the range stays at its end, and a larger unit is found for it`() throws {
        let model = try model(Int8.self) { _ in 1 }
        let parts = try CarriedRounding.makeFractions(count: 60, rank: 0, seed: 1)
        sparseAdd(
            model.codes, features, [Float](repeating: 1, count: 19), 19, scale: 1e30,
            rounding: CarriedRounding(parts.pointer))
        #expect(try floats(model)[1] == 127 * model.unit)
        let before = model.unit
        model.fit(room: 1)
        #expect(model.limited == 20 && abs(model.unit - 2 * before) < 1e-6 * before)
        #expect(abs(try floats(model)[1] - 127 * before) <= model.unit)
    }

    @Test func `the penalty shrinks codes as it shrinks floats`() throws {
        let model = try model(Int16.self) { Float($0) }
        let parts = try CarriedRounding.makeFractions(count: 60, rank: 0, seed: 1)
        let weights = [Float](repeating: 2, count: 60)
        let before = try floats(model)
        sparseAddDecaying(
            model.codes, features, values, 19, scale: 0.5 / model.unit, decay: 0.25, weights: weights,
            rounding: CarriedRounding(parts.pointer))
        let after = try floats(model)
        for k in 0..<19 {
            let x = before[Int(features[k])]
            #expect(abs(after[Int(features[k])] - (x + 0.5 * values[k]) / 1.5) <= 1.01 * model.unit)
        }
    }
}
