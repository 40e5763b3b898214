// Describes encoding and decoding for the switch model.

package import SwitchModel

/// A step in which every rank encodes or decodes, each for its own time.
package struct CodingPrograms: RankPrograms {
    private let seconds: [Double]

    package init(seconds: [Double]) { self.seconds = seconds }

    package var rankCount: Int { seconds.count }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        step == 0 ? .compute(seconds: seconds[rank]) : nil
    }
}
