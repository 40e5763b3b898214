import Kernels
import Platform
import Testing

@testable import Training

@Suite struct ModelMeanTests {
    /// The longer model is large enough for the team's threads to share the work.
    @Test(arguments: [5, 131_075]) func `the mean and the distance from it are exact for any team`(length: Int) throws {
        let models = [1, 2, 4, 9].map { first in (0..<length).map { Float(first + $0 % 8) } }
        let team = try team(3)
        let mean = ModelMean(of: models, team: team)
        let expected = (0..<length).map { (k: Int) -> Float in Float(4 + k % 8) }
        #expect(mean.values == expected)
        #expect(mean.consensusDistance(of: models, team: team) == Double(length) * (9 + 4 + 0 + 25) / 4)
    }
}
