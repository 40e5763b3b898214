// Former names of public symbols. Programs written against earlier versions use them.

extension Affinity {
    /// Runs `body` on one CPU if the kernel allows it.
    @available(*, deprecated, message: "Pin workers by their Placement.")
    public static func onOneCPU<Result>(_ cpu: Int, _ body: () throws -> Result) rethrows -> Result {
        let before = ofCallingThread()
        _ = pinCallingThread(to: cpu)
        defer { letCallingThreadRun(on: before) }
        return try body()
    }
}
