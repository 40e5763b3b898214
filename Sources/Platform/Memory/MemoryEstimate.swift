// Estimates the memory that a run will take.

/// The sum of the memory that the parts of a run report before they allocate it.
@_documentation(visibility: internal)
public struct MemoryEstimate: Sendable {
    /// The bytes still to be allocated; `Int.max` if the sum overflows.
    public private(set) var bytes = 0

    public init() {}

    /// Adds `more` bytes, `times` times.
    public mutating func add(_ more: Int, times: Int = 1) {
        let (sum, overflow) = bytes.addingReportingOverflow(more.multiplied(by: times))
        bytes = overflow ? .max : sum
    }

    /// The expected peak memory of the process: the estimate plus the memory in use now. If an earlier peak was higher,
    /// for example while reading the data, it returns that peak.
    public var peakBytes: Int {
        let (sum, overflow) = bytes.addingReportingOverflow(residentMemoryBytes())
        return overflow ? .max : max(sum, peakMemoryBytes())
    }

    /// Throws if the estimate exceeds the free memory, so that the kernel does not kill the process in the middle of
    /// the run.
    ///
    /// - Parameters:
    ///   - place: the option or file that requires the memory.
    ///   - what: what needs the memory, such as `a model of 5 parameters`.
    public func requireFit(at place: String, _ what: String) throws(InputError) {
        guard let available = availableMemoryBytes(), bytes > available else { return }
        throw Self.refusal(at: place, "\(what), which takes about", bytes, free: available)
    }

    static func refusal(at place: String, _ what: String, _ bytes: Int, free: Int) -> InputError {
        let held = residentMemoryBytes()
        let (sum, overflow) = bytes.addingReportingOverflow(held)
        return InputError(
            at: place, found: "\(what) \((overflow ? .max : sum) >> 20) MiB of memory",
            expected: "at most \(free >> 20) MiB (free memory) plus \(held >> 20) MiB (already in use)")
    }
}

extension Int {
    /// The product of non-negative numbers, or `Int.max` if it overflows.
    package func multiplied(by factor: Int) -> Int {
        let (product, overflow) = multipliedReportingOverflow(by: factor)
        return overflow ? .max : product
    }
}
