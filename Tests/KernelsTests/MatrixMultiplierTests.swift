import Kernels
import Platform
import Testing

@Suite struct MatrixMultiplierTests {
    static let instructions = InstructionSet.allCases.filter(\.isAvailableForMatrices)

    /// (m, n, k): every remainder of a tile, both kinds of kernel, and more than one block in each direction.
    static let shapes =
        (1...14).map { ($0, 2 * $0 + 9, 3 * $0 - 2) } + [
            (1, 1, 1), (1, 1, 16), (7, 2, 19), (8, 64, 33), (5, 48, 255), (2, 290, 259), (130, 3, 257), (3, 70_000, 1),
        ]

    /// Small whole numbers, whose sums are exact in any order.
    private func matrix(_ count: Int, seed: Int) -> [Float] {
        (0..<count).map { Float(($0 * $0 % 1_009 + seed * $0) % 7 - 3) }
    }

    /// Checks the product C, and that the floats after its end are untouched.
    private func check(
        _ shape: (m: Int, n: Int, k: Int), adding: Bool, a: (Int, Int) -> Float, b: (Int, Int) -> Float,
        product: (UnsafeMutablePointer<Float>) -> Void
    ) {
        let (m, n, k) = shape
        var c = adding ? matrix(m * n, seed: 5) : [Float](repeating: .nan, count: m * n)
        c += [Float](repeating: 99, count: 40)
        var expected = c
        for i in 0..<m {
            for j in 0..<n {
                expected[i * n + j] = (0..<k).reduce(adding ? c[i * n + j] : 0) { $0 + a(i, $1) * b($1, j) }
            }
        }
        c.withUnsafeMutableBufferPointer { product($0.baseAddress!) }
        let isRight = c == expected
        #expect(isRight, "\(shape)")
    }

    @Test(arguments: instructions) func `all three products equal the sums of their definition`(
        instructions: InstructionSet
    ) throws {
        for (m, n, k) in Self.shapes {
            let multiplier = try MatrixMultiplier(n: n, k: k, instructions: instructions)
            let (a, b) = (matrix(m * (k + 3), seed: 1), matrix(k * (n + 2), seed: 2))
            check(
                (m, n, k), adding: true, a: { a[$0 * (k + 3) + $1] }, b: { b[$1 * k + $0] },
                product: { multiplier.addTimesTransposed(a, k + 3, b, to: $0, m: m, n: n, k: k) })
            for adding in [false, true] {
                check(
                    (m, n, k), adding: adding, a: { a[$1 * m + $0] }, b: { b[$0 * (n + 2) + $1] },
                    product: { multiplier.transposedTimes(a, b, n + 2, into: $0, m: m, n: n, k: k, adding: adding) })
            }
            check(
                (m, n, k), adding: false, a: { a[$0 * k + $1] }, b: { b[$0 * n + $1] },
                product: { multiplier.times(a, b, into: $0, m: m, n: n, k: k) })
        }
    }

    @Test(arguments: instructions, [(5, 21), (37, 50), (37, 300)])
    func `a row has the same bits alone and in a minibatch`(instructions: InstructionSet, shape: (Int, Int)) throws {
        let (m, (n, k)) = (13, shape)
        let multiplier = try MatrixMultiplier(n: n, k: k, instructions: instructions)
        let (a, b) = (matrix(m * k, seed: 3).map { $0 / 7.3 }, matrix(n * k, seed: 4).map { $0 / 1.7 + 0.1 })
        var together = [Float](repeating: 0, count: m * n)
        multiplier.addTimesTransposed(a, k, b, to: &together, m: m, n: n, k: k)
        for i in 0..<m {
            var alone = [Float](repeating: 0, count: n)
            multiplier.addTimesTransposed(Array(a[i * k..<(i + 1) * k]), k, b, to: &alone, m: 1, n: n, k: k)
            #expect(alone == Array(together[i * n..<(i + 1) * n]))
        }
    }

    /// Eight partial sums, whose last terms are the row's last eight floats, folded in a fixed order.
    private func plainDot(_ k: Int, _ a: (Int) -> Float, _ b: (Int) -> Float) -> Float {
        var s = [Float](repeating: 0, count: 8)
        for p in 0..<k { s[p < k / 8 * 8 ? p % 8 : p - (k - 8)].addProduct(a(p), b(p)) }
        let low: Float = (s[0] + s[2]) + (s[1] + s[3])
        let high: Float = (s[4] + s[6]) + (s[5] + s[7])
        return low + high
    }

    @Test(arguments: [(1, 5, 16), (8, 4, 19), (21, 7, 63), (12, 33, 300)])
    func `every kernel has the bits of one plain loop`(m: Int, n: Int, k: Int) throws {
        let (a, b) = (matrix(m * k, seed: 3).map { $0 / 7.3 }, matrix(n * k, seed: 4).map { $0 / 1.7 + 0.1 })
        func product(_ body: (inout [Float]) -> Void) -> [Float] {
            var c = [Float](repeating: 0, count: m * n)
            body(&c)
            return c
        }
        var (dots, blocks) = (product { _ in }, product { _ in })
        for index in dots.indices {
            let (i, j) = index.quotientAndRemainder(dividingBy: n)
            dots[index] = plainDot(k, { a[i * k + $0] }, { b[j * k + $0] })
            for first in stride(from: 0, to: k, by: 256) {
                var sum: Float = 0
                for p in first..<min(k, first + 256) { sum.addProduct(a[i * k + p], b[p * n + j]) }
                blocks[index] += sum
            }
        }
        #expect(product { Kernels.dotProducts(a, k, b, into: &$0, m: m, n: n, k: k, inPairs: true) } == dots)
        for instructions in Self.instructions {
            let multiplier = try MatrixMultiplier(n: n, k: k, instructions: instructions)
            let found = product { multiplier.addTimesTransposed(a, k, b, to: &$0, m: m, n: n, k: k) }
            let whole = product { multiplier.times(a, b, into: &$0, m: m, n: n, k: k) }
            #expect(found == dots && whole == blocks)
        }
    }
}
