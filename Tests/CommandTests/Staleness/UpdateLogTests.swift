import Foundation
import TestSupport
import Testing

/// The file of `--update-log`, which a run writes in its pauses.
@Suite struct UpdateLogTests {
    private let workspace = try! Workspace()
    private static let job = "train data --epochs 3 --evaluations-per-epoch 4 --step-size 0.01 --update-log log.csv"
    private static let virtual = "--clock virtual --compute 1ms --straggler lognormal:0.5"

    init() throws { try workspace.write("data", sampleRows(3_000)) }

    private func json(_ line: String) throws -> [String: Any] {
        let outcome = try workspace.relaxed(line + " --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try #require(try JSONSerialization.jsonObject(with: Data(outcome.output.utf8)) as? [String: Any])
    }

    @Test(arguments: [
        "hogwild --workers 1", "hogwild --workers 3", "hogwild --workers 3 --batch-size 7 --optimizer adagrad",
        "asgd --workers 3", "asgd:lock=delegate --workers 3", "asgd --workers 5 \(virtual)",
        "asgd:servers=2 --workers 5 \(virtual)", "rennala-sgd:batch=7 --workers 5 \(virtual)",
        "delayed-sgd:law=uniform:0-9 --workers 1", "ad-psgd --workers 3", "ad-psgd --workers 5 \(virtual)",
    ])
    func `the log is sorted, and has the histogram of its run`(options: String) throws {
        let staleness = try json("\(Self.job) --algorithm \(options)")["staleness"] as? [String: Any]
        let lines = try workspace.text("log.csv").split(separator: "\n").dropFirst()
        let updates = lines.map { $0.split(separator: ",").compactMap { Int($0) } }
        #expect(updates.map { $0[2] } == updates.map { $0[2] }.sorted())
        // A histogram is exact only below 2,048.
        func shortTaus(_ pairs: [[Int]]) -> [Int: Int] {
            Dictionary(pairs.map { (min($0[0], 2_048), $0[1]) }, uniquingKeysWith: +)
        }
        let histogram = try #require(staleness?["histogram"] as? [[Int]])
        #expect(updates.count > 100 && shortTaus(updates.map { [$0[2] - $0[1], 1] }) == shortTaus(histogram))
    }

    @Test func `a run that diverges leaves an older log as it was`() throws {
        let line = "train data --algorithm asgd --workers 1 --objective squared --step-size 1e9 --update-log log.csv"
        try workspace.write("log.csv", "older")
        #expect(try workspace.relaxed(line).code == 1)
        #expect(try workspace.text("log.csv") == "older")
    }
}
