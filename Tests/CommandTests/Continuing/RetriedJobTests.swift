import Foundation
import Objectives
import Platform
import Testing

/// The daily job is interrupted and run again. Before the pilot, a signal ends it without a file (`EndingTests`).
struct RetriedJobTests {
    private let workspace = try! Workspace()
    private let early = StopPoint(stage: .preparing)

    /// Trains Monday's model, and returns Tuesday's job.
    private func dailyJob(_ kind: DailyFile, numbers: ClosedRange<Int> = 2...21, monday: String = "") throws -> String {
        try workspace.write("monday", kind.rows(24, of: 2...13, seed: 1))
        try workspace.write("tuesday", kind.rows(200, of: numbers, seed: 2))
        try workspace.write("test", kind.rows(100, of: numbers, seed: 3))
        let brief = "--algorithm minibatch-sgd --epochs 2 --workers 1 \(monday)"
        _ = try workspace.runs("train monday \(kind.format) \(kind.model) \(brief) --model-out m")
        return "train tuesday --model-in m --model-out m --workers 1 --epochs 6"
    }

    private func loss() throws -> Double {
        try #require(try workspace.runs("predict m test")[0]["evaluation.loss", as: Double.self])
    }

    private func history() throws -> TrainingHistory {
        try #require(try SavedModel(contentsOf: workspace.folder.path + "/m").history)
    }

    @Test(arguments: [DailyFile.dense, .network, .softmax, .hashed, .ratings])
    func `a retry gains as much as an undisturbed job`(kind: DailyFile) throws {
        let job = try dailyJob(kind)
        let first = try workspace.bytes("m")
        let before = try loss()
        _ = try workspace.runs(job)
        let undisturbed = try workspace.bytes("m")
        let gain = try before - loss()
        #expect(gain > 0.05 * before)
        let points = [
            early, StopPoint(stage: .pilot), StopPoint(stage: .evaluating), StopPoint(stage: .training),
            StopPoint(stage: .training, changes: 6), StopPoint(stage: .writing),
        ]
        for point in points {
            try? FileManager.default.removeItem(atPath: workspace.folder.path + "/m.finished")
            try workspace.write("m", first)
            let isFinished = point.stage == .writing
            #expect(try workspace.relaxed(job, until: point).code == (isFinished ? 0 : 143))
            #expect(try history().rows == (isFinished ? 224 : 24), "\(point)")
            if isFinished { #expect(try workspace.bytes("m") == undisturbed) }
            _ = try workspace.runs(job)
            #expect(try before - loss() >= 0.98 * gain, "\(point)")
            if !isFinished { #expect(try workspace.bytes("m") == undisturbed, "\(point)") }
        }
    }

    /// The dense table gets no new categories, so that a penalty protects it.
    @Test(arguments: [(DailyFile.dense, 13, "--step-size 42.66*linear"), (.hashed, 21, "")])
    func `a retry learns the file without the kept model, too`(kind: DailyFile, last: Int, monday: String) throws {
        let job = try dailyJob(kind, numbers: 2...last, monday: monday)
        let before = try loss()
        _ = try workspace.relaxed(job + " --model-out stopped", until: StopPoint(stage: .training))
        _ = try workspace.runs(job)
        let gain = try before - loss()
        // This is not the model from which the stopped run began.
        try workspace.write("stopped.finished", workspace.bytes("m"))
        _ = try workspace.runs(job + " --model-in stopped")
        #expect(try history().rows == 224)
        #expect(try before - loss() >= 0.98 * gain)
    }

    @Test func `only a finished model replaces the kept one`() throws {
        let job = try dailyJob(.linear)
        for _ in 1...2 {
            let finished = try workspace.bytes("m")
            for _ in 1...2 {
                let outcome = try workspace.relaxed(job, until: StopPoint(stage: .training))
                #expect(outcome.errors.contains("the last finished one is kept in m.finished"))
                #expect(try workspace.bytes("m.finished") == finished && workspace.bytes("m") != finished)
            }
            for model in ["m", "m.finished"] {
                let notes = try workspace.relaxed("predict \(model) test").errors
                #expect(notes.contains("did not finish") == (model == "m"))
            }
            #expect(try workspace.relaxed(job).errors.contains("starts again from m.finished"))
            #expect(try history().unfinished == nil)
        }
    }

    @Test func `an interrupted first run and a diverged run claim no rows`() throws {
        try workspace.write("data", regressionRows(100))
        let job = "train data --objective squared --workers 1 --model-out m"
        _ = try workspace.relaxed(job, until: early)
        #expect(try history().rows == 0 && !workspace.files().contains("m.finished"))
        let steps = try [job + " --model-in m", job].map {
            try workspace.runs($0)[0]["settings.stepSize", as: String.self]
        }
        #expect(try steps[0] != nil && steps[0] == steps[1] && history().rows == 100)
        let finished = try workspace.bytes("m")
        #expect(try workspace.relaxed(job + " --step-size 1e30").code == 1)
        #expect(try history().rows == 0 && workspace.bytes("m.finished") == finished)
    }
}
