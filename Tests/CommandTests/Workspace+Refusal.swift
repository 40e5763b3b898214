import Testing

/// Checks that `line` ends with exit code 2 and one line that contains all of `fragments`, and leaves no new file.
func expectRefusal(
    _ line: String, in workspace: Workspace, input: String? = nil, _ fragments: [String],
    at location: SourceLocation = #_sourceLocation
) throws {
    let before = try workspace.files()
    let outcome = try workspace.relaxed(line, input: input)
    #expect(outcome.code == 2, "\(line)", sourceLocation: location)
    if input != nil {
        #expect(outcome.output == "", sourceLocation: location)
        #expect(outcome.errorLines.count == 1, "\(outcome.errors)", sourceLocation: location)
    }
    let refusal = String(try #require(outcome.errorLines.last, "\(line)", sourceLocation: location))
    #expect(refusal.hasPrefix("error: "), "\(outcome.errors)", sourceLocation: location)
    for fragment in fragments {
        #expect(refusal.contains(fragment), "\(refusal)", sourceLocation: location)
    }
    #expect(try workspace.files() == before, sourceLocation: location)
}
