import Foundation
import Testing

/// The pilot's samples of sparse rows and ratings, and held-out tuning of constant step sizes.
@Suite struct PilotSampleTests {
    private let workspace = try! Workspace()

    /// A fixed number from 0 to 1 for each pair of numbers.
    private static func uniform(_ number: Int, _ stream: Int) -> Double {
        var word = UInt64(number * 16 + stream + 1)
        for _ in 0..<3 {
            word &*= 0x9E37_79B9_7F4A_7C15
            word ^= word >> 31
        }
        return Double(word >> 11) * 0x1p-53
    }

    /// Rows with an id of four rows, and a feature that makes them differ. The label is `label(id, row)`.
    private func writeIDs(rows: Int, label: (Int, Int) -> Bool) throws {
        let lines = (0..<rows).map { "\(label($0 / 4, $0) ? 1 : 0) \(1 + $0 % 4):1 \(5 + $0 / 4):1\n" }
        try workspace.write("rows", lines.joined())
    }

    private func stepSizes(_ run: StoredRun) -> [Double] {
        let trials: [[String: Any]] = run["pilot.trials"] ?? []
        return trials.compactMap { $0["stepSize"] as? Double }
    }

    @Test func `rare ids that are noise make the sample grow, and keep the step size small`() throws {
        try writeIDs(rows: 8_000) { _, row in Self.uniform(row, 0) < 0.5 }
        let run = try workspace.runs("train rows --workers 1")[0]
        #expect(run["pilot.rows"] == 8_000 && run["pilot.wasLimited", as: Bool.self] == nil)
        #expect(run["pilot.stepSize", as: Double.self] ?? 0 < 3 * stepSizes(run)[0])
    }

    @Test func `a clear gain ends the search on the first sample, whatever the seed`() throws {
        try writeIDs(rows: 8_000) { id, _ in Self.uniform(id, 0) < 0.5 }
        let runs = try ["--seed 1", "--seed 4"].map { try workspace.runs("train rows --workers 1 " + $0)[0] }
        #expect((4_500...5_500).contains(runs[0]["pilot.rows"] ?? 0))
        #expect(runs[0]["pilot.stepSize", as: Double.self] ?? 0 > 7 * stepSizes(runs[0])[0])
        #expect(stepSizes(runs[0]) == stepSizes(runs[1]))
        #expect(runs[0].text("settings.stepSize") == runs[1].text("settings.stepSize"))
    }

    @Test func `noisy ratings get a step size below auto, which overfits`() throws {
        let lines = (0..<1_500).map { row in
            let (user, item) = (row / 15, (row / 15 + row % 15 * 7) % 59)
            return "u\(user),i\(item),\(1 + Int(2 * Self.uniform(item, 1) + 3 * Self.uniform(row, 2)))\n"
        }
        try workspace.write("ratings.csv", "user,item,rating\n" + lines.joined())
        let line = "train ratings.csv --format ratings --hold-out 4 --workers 1"
        #expect(try workspace.relaxed(line + " --details --json run").output.contains("step size auto / "))
        let runs = try StoredRun.all(in: workspace.text("run")) + workspace.runs(line + " --step-size auto*0.9^epoch")
        let losses = runs.compactMap { $0.lastPoint["loss"] as? Double }
        #expect(losses[0] < 0.95 * losses[1], "\(losses)")
    }

    @Test func `held-out rows judge no constant step size unless it is asked for, and then not by its last loss`()
        throws
    {
        try writeIDs(rows: 400) { id, _ in Self.uniform(id, 0) < 0.5 }
        func trials(_ options: String) throws -> [[String: Any]] {
            try workspace.runs("train rows --workers 1 --epochs 5 --tune step-size:by=held-out" + options)[0][
                "tuning.trials"]
                ?? []
        }
        #expect(try Set(trials("").map { $0["schedule"] as? String }) == ["auto*0.3^epoch"])
        // Both schedules make the same steps, and the loss of the first trial falls all the way.
        let losses = try ["auto", "auto/(1+1e-30t)"].compactMap {
            try trials(" --step-size " + $0)[0]["objective"] as? Double
        }
        #expect(losses[0] > losses[1], "\(losses)")
    }
}
