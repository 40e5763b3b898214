import Platform
import Testing

/// Suspensions and coarse clocks, with scripted readings.
@Suite struct SuspensionsTests {
    private func seconds(_ readings: [(seconds: Double, processor: Double, continuations: Int)]) -> Double {
        var found = Suspensions(busyThreads: 2, from: .init(seconds: 0, processorSeconds: 0, continuations: 0))
        for one in readings {
            found.note(.init(seconds: one.seconds, processorSeconds: one.processor, continuations: one.continuations))
        }
        return found.seconds
    }

    @Test func `a suspension lasts as long as the threads did not run`() {
        #expect(seconds([(0.125, 0.25, 0), (3.25, 0.5, 1), (3.375, 0.75, 1)]) == 3)
        #expect(seconds([(3.125, 0.25, 1), (5.25, 0.5, 2)]) == 5)
    }

    @Test func `the signal may be seen one reading late`() {
        #expect(seconds([(3.125, 0.25, 0), (3.25, 0.5, 1)]) == 3)
    }

    @Test func `idle time without the signal is no suspension`() { #expect(seconds([(3, 0, 0), (4, 0, 0)]) == 0) }

    @Test(arguments: [(1, 25, false), (10, 7, false), (100, 25, true), (1_000, 25, true), (1, 1_400, false)])
    func `a clock is coarse if it stands still and then jumps`(step: Int, cost: Int, isCoarse: Bool) {
        var time = 0
        let found = ClockCost.isCoarse {
            time += cost
            return UInt64(time - time % step)
        }
        #expect(found == isCoarse)
    }
}
