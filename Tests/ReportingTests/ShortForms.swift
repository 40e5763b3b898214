// Short forms that only these tests need.

import SwitchModel
import Writers

@testable import Reporting

extension Timeline {
    /// The trace as one JSON object. `name` returns the name of a rank.
    ///
    /// Each rank is a process with three threads: its work, its send port and its receive port. A fourth has its
    /// stages, if it has any. Computations and the parts of messages are slices, and an arrow connects the two ends of
    /// each message. Times are in microseconds. Starts and ends are rounded to nanoseconds, so that neighbouring slices
    /// never overlap.
    func chromeTrace(rank name: (Int) -> String) -> String {
        var json = GrowingText()
        addChromeTrace(to: &json, rank: name)
        return json.text
    }
}
