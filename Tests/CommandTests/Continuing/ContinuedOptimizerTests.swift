import Foundation
import Objectives
import Platform
import Testing

/// A model names its optimizer, and a run that continues it says that the state is lost.
struct ContinuedOptimizerTests {
    private let workspace = try! Workspace()

    /// Trains the model `m`, and returns the notes in one line.
    private func train(_ options: String) throws -> String {
        let outcome = try workspace.relaxed(
            "train rows --workers 1 --epochs 1 --step-size 0.001 --model-out m \(options)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func optimizer() throws -> String? {
        try SavedModel(contentsOf: workspace.folder.path + "/m").history?.optimizer
    }

    @Test(arguments: DailyFile.allCases) func `every kind of model names its last optimizer`(kind: DailyFile) throws {
        try workspace.write("rows", kind.rows(24, of: 2...13, seed: 1))
        #expect(try !train("\(kind.format) \(kind.model) --optimizer adagrad").contains("anew"))
        #expect(try optimizer() == "adagrad")
        #expect(try train("--model-in m").contains("--optimizer adagrad starts it anew; if the loss rises"))
        #expect(try optimizer() == nil && !train("--model-in m").contains("anew"))
        // This model now equals an older one, which names no optimizer.
        #expect(try train("--model-in m --optimizer adam").contains("that of adam starts anew"))
    }

    @Test(
        arguments: [
            ("--algorithm adam", "adam"), ("--momentum 0.5 --nesterov", "nesterov:momentum=0.5"),
            ("--optimizer sgd", nil),
        ] as [(String, String?)])
    func `other ways to ask for an optimizer count, too`(options: String, expected: String?) throws {
        try workspace.write("rows", sampleRows(40))
        _ = try train(options)
        #expect(try optimizer() == expected)
    }
}
