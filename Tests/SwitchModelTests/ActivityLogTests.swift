import SwitchModel
import Testing

/// Logs of activities at given times, and what a run makes of them.
@Suite struct ActivityLogTests {
    /// In each round of 4 seconds, a worker computes for 1, waits for 2 and transfers for 1.
    private func log(rounds: Int, capacity: Int?) -> ActivityLog {
        var log = ActivityLog(capacity: capacity)
        log.begin(at: 10)
        for round in 0..<rounds {
            let start = 10 + 4 * Double(round)
            log.enter(.computing, at: start)
            log.queue(at: start + 1, until: start + 3)
        }
        log.enter(.waiting, at: 10 + 4 * Double(rounds))
        return log
    }

    @Test func `a full log keeps its first changes, and still counts the whole run`() throws {
        let (short, long) = (log(rounds: 100, capacity: 7), log(rounds: 100, capacity: nil))
        #expect(short.changes.count == 7 && short.keptUntil == 19)
        let run = try #require(RunActivities([short, long]))
        #expect(run.seconds == 400 && run.coveredSeconds == 9 && !run.coversWholeRun)
        #expect(
            run.shares.map { [$0.computing, $0.waiting, $0.transfer] } == [[0.25, 0.5, 0.25], [0.25, 0.5, 0.25]])
        // Both ranks are shown for the same time.
        #expect(run.spans.map(\.end) == [1, 3, 4, 5, 7, 8, 9] + [1, 3, 4, 5, 7, 8, 9])
    }

    @Test func `a worker that ends early waits for the rest of the run`() throws {
        let run = try #require(RunActivities([log(rounds: 1, capacity: 9), log(rounds: 2, capacity: 9)]))
        #expect(run.coversWholeRun && run.shares.map(\.waiting) == [0.75, 0.5])
    }

    @Test func `activities without duration leave no trace, and time never runs backwards`() {
        var log = ActivityLog(capacity: nil)
        log.enter(.waiting, at: 0)
        #expect(RunActivities([log]) == nil)
        log.begin(at: 1)
        log.enter(.waiting, at: 2)
        log.enter(.computing, at: 2)
        log.enter(.waiting, at: 5)
        log.enter(.transfer, at: 4)
        #expect(log.changes.map(\.seconds) == [1, 5] && log.changes.map(\.activity) == [.computing, .transfer])
        #expect(Activity.allCases.map { log.seconds(of: $0, until: 6) } == [4, 0, 1])
    }
}
