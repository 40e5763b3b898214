import Testing

@testable import Command

@Suite struct AdviceRecordTests {
    @Test(arguments: [50.0, 70, 100]) func `the same candidates are close when coding times vary twofold`(
        coding: Double
    ) {
        let seconds = [800, 220 + coding, 220 + 2 * coding, 238]
        let faster = [nil, 220 + coding / 2, 220 + coding, nil]
        #expect(AdviceRecord.contenders(seconds, withFasterCoding: faster, atMost: 1.25 * 238) == [1, 3])
    }
}
