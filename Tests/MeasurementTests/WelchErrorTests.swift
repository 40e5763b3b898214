import Measurement
import Testing

@Suite struct WelchErrorTests {
    @Test func `the degrees of freedom follow the formula of Welch and Satterthwaite`() {
        let error = WelchError([(1, 3), (3, 4)])
        // (1 + 3)^2 / (1 / 2 + 9 / 3)
        #expect(error.standardError == 2 && abs(error.freedom - 32.0 / 7) < 1e-12)
        #expect(WelchError([(0, 3), (0, 4)]).freedom == .infinity && WelchError([]).standardError == 0)
    }
}
