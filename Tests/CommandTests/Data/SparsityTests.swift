import Testing

struct SparsityTests {
    /// The first row overlaps itself and the next two rows. No feature is in more than two rows.
    @Test(arguments: [2, 5_000]) func `rho counts the rows that one row overlaps, however long it is`(length: Int)
        throws
    {
        let workspace = try Workspace()
        let long = (1...length).map { " \($0):1" }.joined()
        try workspace.write("data", "1\(long)\n0 1:1\n1 \(length):1\n0 \(length + 1):1\n")
        try expectNumbers(
            workspace.relaxed("data info data --json -").output,
            ["hogwildSparsity.rho": 0.75, "hogwildSparsity.delta": 0.5])
    }
}
