// Estimates the memory that a run will take.

/// The sum of the memory that the parts of a run report before they allocate it.
package struct MemoryEstimate: Sendable {
    /// The bytes still to be allocated; `Int.max` if the sum overflows.
    package private(set) var bytes = 0

    /// The memory that no part reports: code that is not yet loaded, small arrays, and the text of the output.
    static let unreportedBytes = 16 << 20
    /// Smaller requests skip the check of free memory, which takes longer than a short run.
    static let smallBytes = 4 << 20

    package init() {}

    package init(_ bytes: Int, times: Int = 1) { add(bytes, times: times) }

    /// The memory for parsing JSON with long lists of names, each of which becomes a string and an entry of a hash
    /// table. A name ends with a comma or with an escaped line end.
    package init(ofNamesIn json: ArraySlice<UInt8>) {
        let names = zip(json, json.dropFirst()).count { byte, next in
            byte == UInt8(ascii: ",") || (byte == UInt8(ascii: "\\") && next == UInt8(ascii: "n"))
        }
        // The estimate from the length alone is too high if the names are long.
        let fromLength = 12 * json.count
        let fromNames = 4 * json.count + 80 * names  // 80 bytes for each name
        self.init(min(fromLength, fromNames))
    }

    /// Adds `more` bytes, `times` times.
    package mutating func add(_ more: Int, times: Int = 1) {
        let (sum, overflow) = bytes.addingReportingOverflow(more.multiplied(by: times))
        bytes = overflow ? .max : sum
    }

    /// The expected peak memory of the process: the estimate plus the memory in use now. If an earlier peak was higher,
    /// for example while reading the data, it returns that peak.
    package var peakBytes: Int { max(totalBytes, peakMemoryBytes()) }

    /// The memory of the process once the estimate has been allocated.
    private var totalBytes: Int {
        var total = self
        total.add(Self.unreportedBytes + residentMemoryBytes())
        return total.bytes
    }

    /// Throws if the estimate exceeds the free memory, so that the kernel does not kill the process in the middle of
    /// the run.
    ///
    /// - Parameters:
    ///   - place: the option or file that requires the memory.
    ///   - what: what needs the memory, such as `a model of 5 parameters`.
    package func requireFit(at place: String, _ what: String) throws(InputError) {
        guard bytes > Self.smallBytes, let available = availableMemoryBytes(), bytes > available - Self.unreportedBytes
        else { return }
        throw Self.refusal(at: place, "\(what), which takes about", bytes, free: available)
    }

    /// Throws unless there is room for a copy of rows with `count` elements of `bytes` bytes. A copy is filled at once,
    /// and under a control group's limit the kernel would not refuse it, but kill the process.
    package static func requireRoomForCopy(of count: Int, bytes: Int, at place: String) throws(InputError) {
        try MemoryEstimate(bytes, times: count).requireFit(at: place, "a prepared copy of the rows")
    }

    /// Throws unless there is room for `copies` arrays of a model's parameters. An array that does not fit would end
    /// the process.
    package static func requireRoomForModel(of count: Int, copies: Int = 1, at place: String) throws(InputError) {
        try MemoryEstimate(4 * copies, times: count).requireFit(at: place, "a model of \(count) parameters")
    }

    /// The error for `bytes` that do not fit. It states the total that the process would need, with what it has now.
    static func refusal(at place: String, _ what: String, _ bytes: Int, free: Int) -> InputError {
        InputError(
            at: place, found: "\(what) \(MemoryEstimate(bytes).totalBytes >> 20) MiB of memory",
            expected: "at most \(free >> 20) MiB (free memory) plus \(residentMemoryBytes() >> 20) MiB (already in use)"
        )
    }
}

extension Int {
    /// The product of non-negative numbers, or `Int.max` if it overflows.
    package func multiplied(by factor: Int) -> Int {
        let (product, overflow) = multipliedReportingOverflow(by: factor)
        return overflow ? .max : product
    }
}
