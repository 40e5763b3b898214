import Testing
import Training

@testable import Command

@Suite struct AdvisedRunTests {
    @Test(arguments: [("asgd:servers=64", 8_192), ("asgd:servers=8", 65_536), ("asgd", 0), ("dsgd", 0)])
    func `a checking run with several servers ends after a million messages`(algorithm: String, updates: Int) throws {
        let limit = try AdvisedRun.timeLimit(Algorithm(parsing: algorithm), workers: 64, secondsPerUpdate: 0.5)
        #expect(limit ?? 0 == 0.5 * Double(updates))
    }
}
