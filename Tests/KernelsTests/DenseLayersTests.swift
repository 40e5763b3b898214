import Kernels
import Platform
import Testing

@Suite struct DenseLayersTests {
    private static let instructions = InstructionSet.allCases.filter(\.isAvailableForMatrices)

    /// Rows and widths: every remainder of a tile and of a strip, both kinds of product, and a layer that is packed.
    private static let shapes: [(rows: Int, widths: [Int])] =
        (1...14).map { ($0, [3 * $0 - 2, 9 * $0 + 2, 2 * $0 + 1]) } + [
            (1, [1, 1]), (1, [150, 40, 70, 3]), (8, [16, 64, 32, 2]), (9, [259, 7, 5]), (31, [130, 100, 90, 10]),
            (50, [1_300, 3]),
        ]

    /// A network of ReLUs on dense rows, whose derivatives along the scores are given.
    private struct Case {
        let rows: Int
        let widths: [Int]
        var x: [Float]
        var inputs: [Float]
        let derivatives: [Float]

        /// With a `unit` of 1, the numbers are -1, 0 and 1, whose sums are exact in any order.
        init(rows: Int, widths: [Int], unit: Float = 1) {
            var stream = RandomStream(seed: UInt64(rows))
            func numbers(_ count: Int) -> [Float] {
                (0..<count).map { _ in unit * (Float(stream.next(upperBound: 3)) - 1) }
            }
            self.rows = rows
            self.widths = widths
            x = numbers(zip(widths, widths.dropFirst()).reduce(0) { $0 + ($1.0 + 1) * $1.1 })
            inputs = numbers(rows * widths[0])
            derivatives = numbers(rows * widths[widths.count - 1])
        }

        /// The scores and the sum of the gradients, by their definition.
        func plain() -> (scores: [Float], gradient: [Float]) {
            let layers = Array(zip(widths, widths.dropFirst()))
            let starts = layers.reduce(into: [0]) { $0.append($0[$0.count - 1] + ($1.0 + 1) * $1.1) }
            var scores: [Float] = []
            var gradient = x.map { _ in Float(0) }
            for row in 0..<rows {
                var values = [Array(inputs.dropFirst(row * widths[0]).prefix(widths[0]))]
                for (k, (m, n)) in layers.enumerated() {
                    let sums = (0..<n).map { j in
                        (0..<m).reduce(x[starts[k] + m * n + j]) { $0 + x[starts[k] + j * m + $1] * values[k][$1] }
                    }
                    values.append(k + 1 < layers.count ? sums.map { max(0, $0) } : sums)
                }
                scores += values[layers.count]
                var later = Array(derivatives[row * widths[layers.count]..<scores.count])
                for (k, (m, n)) in layers.enumerated().reversed() {
                    var earlier = [Float](repeating: 0, count: m)
                    for j in 0..<n {
                        gradient[starts[k] + m * n + j] += later[j]
                        for i in 0..<m {
                            gradient[starts[k] + j * m + i] += later[j] * values[k][i]
                            if values[k][i] > 0 { earlier[i] += later[j] * x[starts[k] + j * m + i] }
                        }
                    }
                    later = earlier
                }
            }
            return (scores, gradient)
        }

        /// The scores, and `start` after half the gradient has been added to it or has replaced it.
        func computed(_ instructions: InstructionSet, inTiles: Bool, start: Float = 0, isAdding: Bool = true) throws
            -> (scores: [Float], gradient: [Float])
        {
            let layout = DenseLayers.Layout(widths: widths, activation: .relu, loss: .squared)
            var layers = layout.layers
            layers.isWide = instructions == .avx512
            let traces = try PageBuffer<Float>(count: rows * layers.traceCount)
            let scratch = try PageBuffer<Float>(count: layers.scratchCount)
            var batch = layers.batch(traces.pointer, rows: rows, scratch: inTiles ? scratch.pointer : nil)
            var own = (inputs: inputs, x: x)
            var scores: [Float] = []
            var gradient = x.map { _ in start } + [Float](repeating: 99, count: 20)
            own.inputs.withUnsafeMutableBufferPointer { inputs in
                own.x.withUnsafeMutableBufferPointer { x in
                    batch.inputs = (inputs.baseAddress!, widths[0])
                    layers.forward(batch, atomics(x.baseAddress!))
                    for (place, derivative) in derivatives.enumerated() {
                        let (row, k) = place.quotientAndRemainder(dividingBy: layers.outputs)
                        scores.append(batch.scores.first[row * batch.scores.stride + k])
                        batch.scores.first[row * batch.scores.stride + k] = derivative
                    }
                    layers.backward(batch, atomics(x.baseAddress!))
                    gradient.withUnsafeMutableBufferPointer {
                        layers.addGradient(batch, scale: 0.5, to: atomics($0.baseAddress!), isAdding: isAdding)
                    }
                }
            }
            withExtendedLifetime(traces) {}
            withExtendedLifetime(scratch) {}
            withExtendedLifetime(layout) {}
            #expect(gradient.suffix(20).allSatisfy { $0 == 99 }, "the floats after the model have changed")
            return (scores, gradient.dropLast(20))
        }
    }

    @Test(arguments: instructions, [true, false])
    func `scores and gradients equal the sums of their definition`(instructions: InstructionSet, inTiles: Bool) throws {
        for (rows, widths) in Self.shapes {
            let own = Case(rows: rows, widths: widths)
            let expected = own.plain()
            let added = try own.computed(instructions, inTiles: inTiles, start: 3)
            let written = try own.computed(instructions, inTiles: inTiles, start: .nan, isAdding: false)
            let isRight =
                added.scores == expected.scores && added.gradient == expected.gradient.map { 3 + $0 / 2 }
                && written.gradient == expected.gradient.map { $0 / 2 }
            #expect(isRight && expected.gradient.contains { $0 != 0 } || widths == [1, 1], "\(rows) rows of \(widths)")
        }
    }

    @Test(arguments: instructions) func `a row has the same bits alone and in a minibatch`(instructions: InstructionSet)
        throws
    {
        for (rows, widths) in Self.shapes {
            let all = Case(rows: rows, widths: widths, unit: 0.173)
            var last = Case(rows: 1, widths: widths)
            last.x = all.x
            last.inputs = all.inputs.suffix(widths[0])
            let alone = try last.computed(instructions, inTiles: true).scores
            #expect(try alone == all.computed(instructions, inTiles: true).scores.suffix(alone.count), "\(widths)")
        }
    }

    @Test(.enabled(if: instructions.count > 1), arguments: [true, false])
    func `both sets of instructions give the same bits`(inTiles: Bool) throws {
        for (rows, widths) in Self.shapes {
            let own = Case(rows: rows, widths: widths, unit: 0.173)
            let isSame = try own.computed(.avx512, inTiles: inTiles) == own.computed(.baseline, inTiles: inTiles)
            #expect(isSame, "\(rows) rows of \(widths)")
        }
    }

    @Test func `the dot products of AVX-512 have the bits of the others`() {
        var own = Case(rows: 21, widths: [63, 7], unit: 0.173)
        let sums = [true, false].map { inPairs in
            var sums = [Float](repeating: 0, count: 21 * 7)
            sums.withUnsafeMutableBufferPointer { sums in
                own.x.withUnsafeMutableBufferPointer { x in
                    own.inputs.withUnsafeMutableBufferPointer { inputs in
                        Kernels.LayerKernels.dotProducts(
                            (x.baseAddress!, 63, 7), (inputs.baseAddress!, 63), rows: 21, floor: -.infinity,
                            into: (sums.baseAddress!, 7), inPairs: inPairs)
                    }
                }
            }
            return sums
        }
        #expect(sums[0] == sums[1] && Set(sums[0]).count > 10)
    }

    @Test(arguments: instructions, [true, false]) func `a ReLU passes a NaN on`(
        instructions: InstructionSet, inTiles: Bool
    )
        throws
    {
        for widths in [[5, 20, 3], [300, 6, 2]] {
            var own = Case(rows: 9, widths: widths)
            own.inputs[0] = .nan
            let scores = try own.computed(instructions, inTiles: inTiles).scores
            #expect(scores.map(\.isNaN) == scores.indices.map { $0 < widths[2] })
        }
    }
}
