import Collectives
import Testing

struct TimedCodecCallsTests {
    /// Two usual calls take 4 s for 16 floats. So the 80 floats that were not timed add 20 s.
    @Test(arguments: 0...2)
    func `one interrupted call is not extrapolated to the calls that were not timed`(position: Int) {
        var calls = [(seconds: 1.0, floats: 4), (seconds: 3.0, floats: 12)]
        calls.insert((seconds: 500, floats: 8), at: position)
        var timed = TimedCodecCalls()
        for call in calls { timed.add(seconds: call.seconds, floats: call.floats) }
        #expect(timed.seconds(ofAll: 24) == 504)
        #expect(timed.seconds(ofAll: 104) == 524)
    }

    @Test func `a single timed call stands for all calls`() {
        var timed = TimedCodecCalls()
        #expect(timed.seconds(ofAll: 0) == 0)
        timed.add(seconds: 2, floats: 8)
        #expect(timed.seconds(ofAll: 40) == 10)
    }
}
