import Foundation
import Testing

/// Tests what an installed command needs from its environment, and what it offers to the shell.
@Suite struct InstallationTests {
    @Test func `completions have the values of options that the short help hides`() throws {
        let script = try Workspace().relaxed("--generate-completion-script fish").output
        for (option, value) in [("order", "with-replacement"), ("clock", "virtual"), ("collective", "multi-server")] {
            let lines = script.split(separator: "\n").filter { $0.contains("-l '\(option)'") }
            #expect(!lines.isEmpty && lines.allSatisfy { $0.contains(/-[a-z]*a '.*'/) }, "\(option)")
            #expect(lines.contains { $0.split(separator: "a '").last?.contains(value) == true }, "\(option)")
        }
    }

    @Test func `without gnuplot, report says what to install`() throws {
        let outcome = try Workspace().shell(
            "relaxed bench collectives --clock virtual -b 4 -e 16 --quiet --json r.json && PATH=/none && relaxed report r.json"
        )
        #expect(outcome.code == 2 && outcome.errorLines.count == 1, "\(outcome.errors)")
        #expect(outcome.errors.contains("apt install gnuplot-nox"))
    }
}
