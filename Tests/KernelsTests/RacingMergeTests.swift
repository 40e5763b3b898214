import Kernels
import Platform
import Testing

@Suite struct RacingMergeTests {
    /// The share for 8 workers whose steps sum to 0.5. The loss has had 0.2 of its curvature, and the penalty has 0.25.
    private func share(_ curvature: Float, slack: Float = 0x1p-8) -> Float {
        let y: Float = 2 * (0.2 * (curvature - 0.25) + 0.25) - slack
        return 0.125 + 0.875 / (1 + y + y * y / 2)
    }

    private func dot(_ a: [Float], _ b: [Float]) -> Float { zip(a, b).map(*).reduce(0, +) }

    @Test(arguments: [1, 5, 37], [1, 3, 8, 21])
    func `each output moves along the mean row with one share, and across it with those of the features`(
        features: Int, width: Int
    ) throws {
        var random = RandomStream(seed: 3)
        let mean = (0..<features).map { _ in random.nextUnitFloat() - 0.3 }
        let u = mean.map { $0 / dot(mean, mean).squareRoot() }
        let change = (0..<width).map { _ in u.map { _ in random.nextUnitFloat() } }
        let count = (features * width + 15) / 16 * 16
        let floats = try PageBuffer<Float>(count: 4 * count + RacingMerge.scratchCount(width: width))
        let curvatures = try PageBuffer<UInt16>(count: count)
        let flags = try PageBuffer<UInt32>(count: MergeLocks.wordCount(floats: count))
        let total = floats.pointer
        let own = total + count
        let base = total + 2 * count
        let direction = total + 3 * count
        for i in 0..<features * width {
            let (j, k) = i.quotientAndRemainder(dividingBy: width)
            total[i] = 2
            base[i] = 1
            own[i] = 1 + change[k][j]
            direction[i] = u[j]
            curvatures.pointer[i] = MergeShares.stored(curvature: Float(1 + j))
        }
        let shares = MergeShares(
            curvatures: curvatures.pointer, replicas: 8, steps: 0.5,
            measured: MeasuredCurvature(ratio: 0.2, penalty: 0.25))
        RacingMerge(
            from: own, since: base, count: count, width: width, direction: direction, curvature: 3,
            scratch: direction + count
        )
        .merge(into: atomics(total), shares: shares, turns: width == 8 ? nil : MergeLocks(flags.pointer))
        let held = UnsafeBufferPointer(start: flags.pointer, count: flags.count).max()
        #expect(held == 0)
        for (k, change) in change.enumerated() {
            let along = dot(u, change)
            let rest = u.indices.map { (j: Int) -> Float in share(Float(1 + j), slack: 0.5) * (change[j] - along * u[j])
            }
            let move: Float = share(3) * along - dot(u, rest)
            for j in u.indices {
                let (i, expected): (Int, Float) = (j * width + k, 2 + rest[j] + move * u[j])
                #expect(abs(total[i] - expected) < 1e-5)
                #expect(own[i] == total[i] && base[i] == total[i])
            }
        }
    }

    @Test func `each chunk has one turn, and a wait for it ends`() throws {
        let flags = try PageBuffer<UInt32>(count: MergeLocks.wordCount(floats: 512))
        let turns = MergeLocks(flags.pointer)
        #expect([0, 256, 0].map(turns.enter) == [true, true, false])
        turns.leave(0)
        #expect([256, 0].map(turns.enter) == [false, true])
    }
}
