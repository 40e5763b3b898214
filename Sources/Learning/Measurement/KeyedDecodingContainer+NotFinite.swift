extension KeyedDecodingContainer {
    /// The number for `key`; NaN if it is null or missing.
    ///
    /// The decoders that the compiler writes for the types of this module call this instead of the standard method.
    func decode(_ type: Double.Type, forKey key: Key) throws -> Double {
        try decodeIfPresent(type, forKey: key) ?? .nan
    }
}
