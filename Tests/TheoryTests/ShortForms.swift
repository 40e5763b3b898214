// Short forms that only these tests need.

import Measurement
import Messaging
import Platform
import SwitchModel
import Theory

@testable import Training

extension NetworkAdvice {
    /// The clock for a candidate. The predicted cost and the training runs use the same clock.
    mutating func clock(
        for candidate: Candidate, over cost: NetworkCost, straggler: Straggler = .none
    ) throws(InputError) -> ClockOptions {
        try clock(for: candidate, workers: 1, over: cost, straggler: straggler)
    }
}
