// Checks the arguments of a benchmark, and reports those that it cannot use. The main thread uses it.

package import ArgumentParser
import Glibc
import Platform

/// Throws unless each of these options has a value of at least 1.
package func requirePositive(_ options: KeyValuePairs<String, Int>) throws {
    for (option, value) in options where value < 1 {
        throw InputError(at: option, found: "\(value)", expected: "at least 1")
    }
}

/// The command line of a benchmark.
package protocol Benchmark: ParsableCommand {}

extension Benchmark {
    /// Runs the benchmark. Like `relaxed`, it reports unusable arguments or input in one line, with exit code 2.
    package static func main() {
        do {
            var command = try parseAsRoot()
            try command.run()
        } catch  where error is InputError || exitCode(for: error) == .validationFailure {
            try? AtomicFile.write("error: \(message(for: error))\n", to: "/dev/stderr")
            Glibc.exit(2)
        } catch {
            exit(withError: error)
        }
    }
}
