import Kernels
import Messaging
import Testing

@Suite struct WindowStateTests {
    @Test(arguments: [1, 2, 7, 128]) func `the tracked state always knows the fewest updates of a running rank`(
        ranks: Int
    ) {
        var stream = RandomStream(seed: UInt64(ranks))
        var (updates, ended) = ([UInt64](repeating: 3, count: ranks), [Bool](repeating: false, count: ranks))
        var tracked = TrackedState(updates: updates)
        while let rank = ended.indices.filter({ !ended[$0] }).randomElement(using: &stream) {
            if stream.next(upperBound: 12) == 0 {
                ended[rank] = true
                tracked.noteLeavers { ended[$0] }
            } else {
                updates[rank] += 1
                tracked.countUpdate(by: rank)
            }
            let fewest = updates.indices.filter { !ended[$0] }.map { updates[$0] }.min() ?? .max
            #expect(tracked.state.fewestUpdates(by: 0..<ranks) == fewest)
        }
        #expect(tracked.leavers == ranks && tracked.state.updates == updates)
    }
}
