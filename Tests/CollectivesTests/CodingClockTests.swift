import Foundation
import Testing

@testable import Collectives

struct CodingClockTests {
    @Test func `one interrupted call is not extrapolated to the calls that were not measured`() {
        let clock = CodingClock(.none)
        var (interrupted, other) = (0.0, 0.0)
        _ = clock.time(100, &interrupted) { Thread.sleep(forTimeInterval: 0.1) }
        for _ in 0..<200 { _ = clock.time(100, &other) {} }
        #expect(interrupted >= 0.09 && clock.seconds >= interrupted && clock.seconds < 4 * interrupted)
    }
}
