import Foundation
import Kernels
import Synchronization
import Testing

/// Compares steps and products of models with several outputs with plain sums. All numbers are small multiples of 1/8,
/// so that sums are exact in float32 in any order.
@Suite struct ClassKernelTests {
    /// The output counts cover less than one SIMD vector, one to four vectors with and without a remainder, and more
    /// than four.
    static let outputs = [2, 3, 7, 8, 9, 15, 16, 20, 31, 32, 33, 39, 40, 41, 70]

    private static func eighths(_ count: Int, seed: UInt64) -> [Float] {
        var stream = RandomStream(seed: seed)
        return (0..<count).map { _ in Float(Int(stream.next(upperBound: 65)) - 32) / 8 }
    }

    /// Runs `body` on a copy of the model, and returns the changed copy. Checks that the number after the model stays
    /// unchanged.
    private func changed(_ model: [Float], _ body: (ParameterPointer) -> Void) -> [Float] {
        var memory = model + [7]
        memory.withUnsafeMutableBufferPointer { body(atomics($0.baseAddress!)) }
        #expect(memory.last == 7)
        return Array(memory.dropLast())
    }

    @Test(arguments: outputs, [true, false])
    func `a sparse row has the products and the steps of plain loops`(classes: Int, isShared: Bool) {
        let indices: [UInt32] = [0, 3, 4, 9, 11]
        let values = Self.eighths(5, seed: 1)
        let model = Self.eighths(12 * classes, seed: 2)
        let derivatives = Self.eighths(classes, seed: 3)
        var expected = derivatives
        var moved = model
        for (j, value) in zip(indices, values) {
            for k in 0..<classes {
                expected[k] += model[Int(j) * classes + k] * value
                moved[Int(j) * classes + k] += -0.5 * value * derivatives[k]
            }
        }
        var sums = derivatives + [7]
        _ = changed(model) {
            addClassProducts(to: &sums, $0, isShared: isShared, indices, values, 5, classes: classes)
        }
        #expect(sums == expected + [7])
        let found = changed(model) {
            addClassSteps(
                derivatives, scale: -0.5, to: $0, isShared: isShared, indices, values, 5, classes: classes)
        }
        #expect(found == moved)

        // 1 + 0.25 * weight is 2, 4 or 8.
        let weights = (0..<12).map { [4, 12, 28][$0 % 3] as Float }
        var dither: UInt64 = 1
        let decayed = changed(model) {
            addDecayingClassSteps(
                derivatives, scale: -0.5, to: $0, isShared: isShared, indices, values, 5, classes: classes, decay: 0.25,
                weights: weights, dither: &dither)
        }
        for j in 0..<12 {
            for k in j * classes..<(j + 1) * classes {
                #expect(decayed[k] == (indices.contains(UInt32(j)) ? moved[k] / Float(2 << (j % 3)) : model[k]))
            }
        }
    }

    @Test(arguments: [1, 15, 16, 17, 20, 33]) func `the lines of a feature's weights are marked, and no others`(
        classes: Int
    ) {
        let lines = (12 * classes + lineFloats - 1) / lineFloats
        let marks = LineMarks.allocate(capacity: lines)
        defer { marks.deallocate() }
        for line in 0..<lines { (marks + line).initialize(to: Atomic(0)) }
        markClassLines(marks, [2, 11], 2, classes: classes)
        let expected = Set([2, 11].flatMap { j in (0..<classes).map { (j * classes + $0) / lineFloats } })
        for line in 0..<lines {
            #expect(marks[line].load(ordering: .relaxed) == (expected.contains(line) ? 1 : 0))
        }
    }

    @Test func `a byte over a whole number is the nearest float, for all of them`() {
        let bytes = (0...255).map { UInt8($0) }
        for divisor in 1...255 {
            var found = [Float](repeating: 0, count: 256)
            expand(bytes, divisor: Float(divisor), into: &found, count: 256)
            #expect(found == bytes.map { Float($0) / Float(divisor) }, "\(divisor)")
        }
        var gathered = [Float](repeating: 7, count: 7)
        gatherRows(into: &gathered, from: bytes, divisor: 2, stride: 10, width: 3, rows: [4, 25], count: 2)
        #expect(gathered == [20, 20.5, 21, 125, 125.5, 126, 7])
        let many = [UInt8](repeating: 255, count: 10_001)
        #expect(sumOfSquares(many, count: many.count) == 10_001 * 65_025)
    }

    @Test(arguments: [2, 5, 8, 20]) func `the derivatives of one row are those of a block of one`(classes: Int) {
        let scores = Self.eighths(classes, seed: 7)
        var (row, block) = (scores, scores)
        #expect(softmaxDerivatives(&row, label: 1, classes: classes))
        _ = softmaxGradient(&block, labels: [1], rows: 1, classes: classes, scale: 1)
        #expect(row == block)
        for fault in [Float.nan, .infinity] {
            row[classes - 1] = fault
            #expect(!softmaxDerivatives(&row, label: 0, classes: classes))
        }
    }

    @Test(arguments: [3, 8, 21]) func `a decay below the precision of a float adds up`(classes: Int) {
        let zeros = [Float](repeating: 0, count: classes)
        var dither: UInt64 = 1
        let decayed = changed([Float](repeating: 1.5, count: classes)) { model in
            for _ in 0..<20_000 {
                addDecayingClassSteps(
                    zeros, scale: 1, to: model, isShared: false, [0], [1], 1, classes: classes, decay: 1e-8,
                    weights: [1], dither: &dither)
            }
        }
        for weight in decayed { #expect((1.49967...1.49973).contains(weight)) }
    }
}
