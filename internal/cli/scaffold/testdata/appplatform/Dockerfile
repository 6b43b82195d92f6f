FROM scratch
ENTRYPOINT ["shop"]
CMD ["serve"]
