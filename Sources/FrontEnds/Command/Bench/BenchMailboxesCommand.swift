// `relaxed bench mailboxes` measures the time of a message between two threads, over a sweep of sizes. The main thread
// runs the command, and two worker threads exchange the messages.

import ArgumentParser
import Benchmarks
import CommandOptions

struct BenchMailboxesCommand: VerbCommand {
    static let verb = Verb.benchMailboxes
    static let configuration = described(
        "Time messages between two workers.",
        more: """
            Examples:
            relaxed bench mailboxes -b 8 -e 1M

            communicator: messages in one direction, as in collectives. round-trip: a message there and back. window: \
            updates of a vector that the other worker reads, as in asynchronous algorithms. rate is size / time. \
            --placement distances compares cores that are near and far apart.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws { try runBenchmark(of: .mailboxes) }
}
