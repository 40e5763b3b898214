import Measurement
import Reporting
import Testing

/// A note on runs with several seeds appears once.
@Suite struct SeedNotesTests {
    @Test(
        arguments: [
            (["slow", "slow", "slow"], "asgd: slow"), ([nil, "slow", nil], "asgd, seed 80: slow"),
            (["slow", nil, "slow"], "asgd, seeds 77, 86: slow"),
            ([nil, "9 late", "12 late"], "asgd, seed 80: 9 late (similar in 1 more run)"),
            (["slow", "odd", "slow"], "asgd, seeds 77, 86: slow\nasgd, seed 80: odd"),
        ] as [([String?], String)])
    func `a note names the seeds that have it`(notes: [String?], expected: String) throws {
        var runs = try knownSeeds()
        for index in runs.indices {
            runs[index].exchange?.note = notes[index]
            runs[index].exchange?.droppedGradients = nil
        }
        #expect(TrainingTables.notes(below: runs).hasPrefix(expected + "\nseconds are"))
    }

    @Test func `algorithms with the same note share its line`() throws {
        let runs = try ["csgd", "ec-sgd"].map { name in
            try knownRun {
                $0.settings.algorithm = name
                $0.exchange?.note = "slow"
            }
        }
        #expect(TrainingTables.notes(below: runs).hasPrefix("csgd and ec-sgd: slow\n"))
    }

    @Test func `each algorithm has one line for each way in which its runs ended`() throws {
        var runs = try knownSeeds() + knownSeeds()
        for index in 3..<6 { runs[index].settings.algorithm = "ssp" }
        for index in runs.indices { runs[index].staleness.perNeighbour = nil }
        runs[3].status = .diverged
        runs[4].status = .completed
        runs[5].status = .diverged
        #expect(TrainingTables.remarks(on: runs) == "asgd: stopped early\nssp, seeds 77, 86: diverged\n")
    }
}
