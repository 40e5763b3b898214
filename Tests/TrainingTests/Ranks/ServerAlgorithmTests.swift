import Messaging
import Platform
import Testing
import Training

@Suite struct ServerAlgorithmTests {
    private struct Older: ServerAlgorithm {
        static let facts = AlgorithmFacts.server(name: "older", summary: "", section: "")
        let plan: RunPlan
        var lead: UInt64? { 3 }

        init(_ settings: inout NamedSettings, for run: RunPlan) { plan = run }
        func run(_ worker: RankWorker, over communicator: Communicator) {}
    }

    @Test func `the stop latency of a server algorithm follows its former name`() throws {
        let plan = RunPlan(problem: TargetProblem(rows: 4, width: 1), workers: 2, options: TrainingOptions())
        var settings = try NamedSettings(name: "older", settings: "", at: "here")
        #expect(Older(&settings, for: plan).stopLatency == 3)
        #expect(try ASGD(&settings, for: plan).stopLatency == nil)
    }
}
