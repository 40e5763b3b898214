import TestSupport
import Testing

@testable import Command

/// Lets `relaxed advise` time its commands on 2,048 rows instead of the bundled flights.
struct FewFlights: SuiteTrait, TestTrait, TestScoping {
    let isRecursive = true

    func provideScope(for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void)
        async throws
    {
        let scratch = try Scratch()
        defer { withExtendedLifetime(scratch) {} }
        // Use many features, so that message headers matter as little as they do with the flights.
        try scratch.file("rows", String(repeating: "1 1:1\n0 9983:1\n", count: 1_024))
        try await AdvisedRun.$standIn.withValue((scratch["rows"], 2_048)) { try await function() }
    }
}
