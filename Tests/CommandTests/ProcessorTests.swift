import Foundation
import Testing

/// The command on processors that this machine does not have, emulated by qemu.
struct ProcessorTests {
    private static let emulator = URL(fileURLWithPath: "/usr/bin/qemu-x86_64")
    private static let isInstalled = FileManager.default.isExecutableFile(atPath: emulator.path)

    @Test(
        .enabled(if: isInstalled, "qemu-x86_64 (Debian: qemu-user) is not installed"),
        arguments: ["Nehalem", "IvyBridge"])
    func `a processor without AVX2 is refused in one line, by every verb`(processor: String) throws {
        let workspace = try Workspace()
        for verb in [["machine"], ["train", "nosuch"], ["--version"]] {
            let outcome = try workspace.run(
                Self.emulator, ["-cpu", processor, Workspace.command.path] + verb, input: nil)
            #expect(outcome.code == 2 && outcome.output.isEmpty)
            // Ignore the warnings that qemu itself prints.
            let lines = outcome.errorLines.filter { !$0.hasPrefix("qemu") }
            #expect(
                lines == [
                    "error: this processor: found no AVX2, FMA, BMI2 or AES, expected the instruction set x86-64-v3 with AES"
                ])
        }
    }
}
