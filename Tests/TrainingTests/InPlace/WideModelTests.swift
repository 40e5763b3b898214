import Kernels
import Platform
import Testing

@testable import Training

/// Copies of a model that is 0 nearly everywhere.
@Suite struct WideModelTests {
    private let block = SharedParameters.blockLength

    @Test func `a copy clears old values, and keeps the sign of a zero`() throws {
        let model = try SharedParameters(count: 3 * block + 5)
        let kept = try SharedParameters(count: model.count)
        kept[block - 1] = 7
        model[block + 2_000] = -0.0
        model[3 * block + 4] = 2
        kept.copyChanges(from: model, team: try team(1))
        let values = kept.values
        #expect(values[block - 1] == 0 && values[3 * block + 4] == 2)
        #expect(values[block + 2_000].sign == .minus)
    }

    @Test func `a copy does not write to blocks that stay 0`() throws {
        let model = try SharedParameters(count: 8 * block)
        let target = try PageBuffer<Float>(count: model.count)
        model[0] = 1
        for first in stride(from: 0, to: model.count, by: block) {
            model.copy(first..<first + block, sparingZerosOf: target.pointer)
        }
        #expect(target.pointer[0] == 1)
        // The kernel reports no node for a page that was only read. Without NUMA it reports none at all.
        #expect(target.pageCounts(in: 0..<model.count).values.reduce(0, +) < 4 * block / SharedParameters.pageFloats)
    }
}
