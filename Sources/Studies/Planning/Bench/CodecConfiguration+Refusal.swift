// Explains to the user why a codec refuses some numbers.

package import Compression
package import Platform

extension CodecConfiguration {
    /// Runs `body`, which encodes some numbers with this codec. If the codec refuses the numbers, throws a `Refusal`
    /// that explains why. `place` tells the user where the numbers came from.
    func explainingRefusal(at place: String, _ body: () throws -> Void) throws {
        if let error = try refusal(at: place, body) { throw Refusal(error: error) }
    }

    struct Refusal: Error { let error: InputError }

    /// Runs `body`, which encodes some numbers with this codec. If the codec refuses the numbers, returns an error that
    /// explains why; otherwise nil. `place` tells the user where the numbers came from.
    package func refusal(at place: String, _ body: () throws -> Void) throws -> InputError? {
        do { try body() } catch CodecError.notFinite(let index, let value) {
            return InputError(
                at: "\(place), element \(index)", found: "\(value) in \(self)",
                expected: "a number that stays finite when the codec scales it")
        } catch CodecError.tooLarge {
            return InputError(
                at: place, found: "elements whose sums overflow in \(self)", expected: "sums that fit into a float")
        }
        return nil
    }
}
