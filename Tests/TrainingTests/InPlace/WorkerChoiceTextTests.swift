import Measurement
import Testing

@testable import Training

struct WorkerChoiceTextTests {
    @Test(arguments: [(1.1e6, true), (0.9e6, false)])
    func `the text says why a faster trial with more workers has lost`(speed: Double, isExplained: Bool) throws {
        let trial = [(1, 1e6), (2, speed)].map { RunRecord.WorkerChoice.Trial(workers: $0, rowsPerSecond: $1) }
        let choice = RunRecord.WorkerChoice(workers: 1, cores: 2, trial: trial, trialSeconds: 0)
        let words = try #require(choice.figure.text).parts.map { if case .text(let text) = $0 { text } else { "" } }
        #expect(words.joined().contains("more workers must gain 15%") == isExplained)
    }
}
