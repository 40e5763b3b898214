import Platform
import Testing

@Suite struct ProgramTests {
    @Test func `the arguments are those of the command line`() {
        #expect(Program.arguments == CommandLine.arguments)
    }
}
