import CommandOptions
import Experiments
import Foundation
import Measurement
import Planning
import Platform
import Synchronization
import Testing
import Training

@testable import Command

struct TargetContestTests {
    /// Time passes only during the first contestant's search: a fifth of the budget with each look at the clock.
    private final class Clock: Sendable {
        let state = Mutex((seconds: 0.0, isRunning: false))

        func read() -> Double {
            state.withLock {
                if $0.isRunning { $0.seconds += 10 }
                return $0.seconds
            }
        }
    }

    @Test func `a slow search leaves time for the others`() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(240))
        let machine = try Topology.ofThisMachine()
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        func run(_ algorithm: String, workers: Int) throws -> PreparedRun {
            let texts = [
                "algorithm": algorithm, "clock": "virtual", "compute": "1ms", "batch-size": "8", "epochs": "2",
            ]
            let request = try VariantRequest(
                GivenOptions(texts, for: .staleness), data: workspace.folder.path + "/data", purpose: .staleness)
            let data = try VariantData(request, on: machine, team: team)
            return try data.series(workers: workers, team: team.placement)[0][0]
        }
        let contestants = try ["gradient-aggregation", "local-sgd:period=2"].map {
            TargetContest.Contestant(try run($0, workers: 2), leastRows: 0) { rows in rows / 1000 }
        }
        let clock = Clock()
        let contest = try TargetContest(
            contestants, single: run("gradient-aggregation", workers: 1), knownSeconds: .infinity, budget: 50,
            on: machine, team: team, stop: StopRequest(), clock: clock.read
        ) { index in clock.state.withLock { $0.isRunning = index == 0 } }
        #expect(contest.omissions == ["the time has run out", nil])
        #expect(contest.rows[1]?.isLowerBound == false)
    }
}
