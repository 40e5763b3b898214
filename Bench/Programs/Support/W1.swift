// Generates W1, the synthetic sparse data set on which the C reference program trains. This happens once, in a scratch
// folder. The main thread uses it.

import Foundation

/// 200,000 training rows and 50,000 test rows with 47,236 features. Each row has 73 nonzeros. Feature frequencies
/// follow a power law.
package struct W1 {
    /// The working folder for reference programs, which read `data/w1.train.bin`.
    package let scratch: String

    package var train: String { scratch + "/data/w1.train.libsvm" }
    package var test: String { scratch + "/data/w1.test.libsvm" }

    /// The scratch folder in which W1 stays from run to run.
    package static var defaultScratch: String {
        (ProcessInfo.processInfo.environment["TMPDIR"] ?? "/tmp") + "/yardsticks"
    }

    /// Finds the data in `scratch`, or generates them there. If that fails, it prints the reason and returns nil.
    package init?(scratch: String) {
        self.scratch = scratch
        if [train, test].allSatisfy(FileManager.default.fileExists) { return }
        let script = Yardstick.sourceFolder.appendingPathComponent("generate_w1.py")
        do {
            _ = try Yardstick.output(
                of: URL(fileURLWithPath: "/usr/bin/env"), ["python3", script.path, scratch],
                in: URL(fileURLWithPath: FileManager.default.currentDirectoryPath))
        } catch {
            print("cannot generate W1 in \(scratch), which needs python3 with numpy: \(error)")
            return nil
        }
    }
}
